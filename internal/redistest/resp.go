package redistest

import (
	"bufio"
	"errors"
	"io"
	"strconv"
	"strings"
)

// readCommand reads a command, which is an array of bulk strings. It returns them, with the
// name in lower case, and all bytes.
func readCommand(in *bufio.Reader) (args []string, raw []byte, err error) {
	line := func() (int, error) {
		b, err := in.ReadSlice('\n')
		raw = append(raw, b...)
		if err != nil {
			return 0, err
		}
		return strconv.Atoi(strings.TrimSpace(string(b[1:])))
	}
	count, err := line()
	if err != nil {
		return nil, nil, err
	}
	if count < 1 {
		return nil, nil, errors.New("an empty command")
	}
	for range count {
		size, err := line()
		if err != nil {
			return nil, nil, err
		}
		from := len(raw)
		raw = append(raw, make([]byte, size+2)...)
		if _, err := io.ReadFull(in, raw[from:]); err != nil {
			return nil, nil, err
		}
		args = append(args, string(raw[from:from+size]))
	}
	args[0] = strings.ToLower(args[0])
	return args, raw, nil
}
