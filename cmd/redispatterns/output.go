package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// Names, labels and values come from the application's users, and errors from the server. All of them
// are escaped here, so that none can move the cursor, forge a row or reverse the text.

// A page is the text that a command prints for people.
type page struct {
	w       *bufio.Writer
	started bool
}

// paragraph separates what follows from what has been printed.
func (p *page) paragraph() {
	if p.started {
		p.w.WriteByte('\n')
	}
	p.started = true
}

// say prints a paragraph of one line.
func (p *page) say(format string, args ...any) {
	p.paragraph()
	fmt.Fprintln(p.w, escape(hidePasswords(fmt.Sprintf(format, args...))))
}

// outcome says what a command has done, or would do with -apply. The verbs did and would precede the text.
func (p *page) outcome(applied bool, did, would, format string, args ...any) {
	if what := fmt.Sprintf(format, args...); applied {
		p.say("%s %s.", did, what)
	} else {
		p.say("Would %s %s. Nothing was changed: add -apply.", would, what)
	}
}

// table prints aligned rows, of which the first is the header. It omits empty columns, and prints nothing
// if there is only the header.
func (p *page) table(rows [][]string) { p.streamTable(rows[0], slices.Values(rows[1:])) }

// streamTable is like table for rows that are too many to keep. It iterates over them twice.
func (p *page) streamTable(header []string, rows iter.Seq[[]string]) {
	widths, isEmpty := make([]int, len(header)), true
	for row := range rows {
		isEmpty = false
		for i, text := range row {
			if text != "" {
				widths[i] = max(widths[i], width(header[i]), width(cell(text)))
			}
		}
	}
	if isEmpty {
		return
	}
	p.paragraph()
	p.row(header, widths)
	for row := range rows {
		p.row(row, widths)
	}
}

func (p *page) row(cells []string, widths []int) {
	padding := 0
	for i, text := range cells {
		if widths[i] == 0 {
			continue
		}
		text = cell(text)
		p.w.WriteString(strings.Repeat(" ", padding) + text)
		padding = widths[i] - width(text) + 2
	}
	p.w.WriteByte('\n')
}

// cell returns text as it is, or in Go's quotes if it could be misread.
func cell(text string) string {
	switch {
	case text == "":
		return "-"
	case text != escape(text), text != strings.TrimSpace(text), text[0] == '"', text == "-":
		return strconv.QuoteToGraphic(text)
	}
	return text
}

// wide has the main ranges of East Asian characters and emoji, which take two columns of a terminal.
var wide = &unicode.RangeTable{
	R16: []unicode.Range16{
		{Lo: 0x1100, Hi: 0x115f, Stride: 1}, {Lo: 0x2e80, Hi: 0xa4cf, Stride: 1}, {Lo: 0xac00, Hi: 0xd7a3, Stride: 1},
		{Lo: 0xf900, Hi: 0xfaff, Stride: 1}, {Lo: 0xff01, Hi: 0xff60, Stride: 1},
	},
	R32: []unicode.Range32{{Lo: 0x1f300, Hi: 0x1faff, Stride: 1}, {Lo: 0x20000, Hi: 0x3fffd, Stride: 1}},
}

// width returns how many columns of a terminal text takes.
func width(text string) (columns int) {
	for _, r := range text {
		switch {
		case unicode.Is(unicode.Mn, r): // A combining mark takes no column.
		case unicode.Is(wide, r):
			columns += 2
		default:
			columns++
		}
	}
	return columns
}

// escape writes control characters and invalid bytes as Go does in a string.
func escape(text string) string {
	var b strings.Builder
	for text != "" {
		r, size := utf8.DecodeRuneInString(text)
		char := text[:size]
		if !unicode.IsGraphic(r) || r == utf8.RuneError {
			char = strings.Trim(strconv.Quote(char), `"`)
		}
		b.WriteString(char)
		text = text[size:]
	}
	return b.String()
}

var (
	quotedText        = regexp.MustCompile(`"(?:[^"\\]|\\.)*"`)
	urlPassword       = regexp.MustCompile(`(://[^:@/]*:).*@`)
	parameterPassword = regexp.MustCompile(`([?&]password=).*"`)
)

// message returns an error as one line for a terminal.
func message(err error) string { return escape(hidePasswords(err.Error())) }

// hidePasswords hides the password of each quoted URL. Errors and hints quote names, and a name may be a
// misplaced URL. The URLs in Connect's advice are not quoted, so they stay whole.
func hidePasswords(text string) string {
	return quotedText.ReplaceAllStringFunc(text, func(name string) string {
		return parameterPassword.ReplaceAllString(urlPassword.ReplaceAllString(name, "${1}xxxxx@"), `${1}xxxxx"`)
	})
}

// A jsonStreamer is a document that is too large to encode at once.
type jsonStreamer interface {
	streamJSON(*bufio.Writer) error
}

// writeJSON writes one document.
func writeJSON(w io.Writer, value any) error {
	out := bufio.NewWriter(w)
	var err error
	if streamer, ok := value.(jsonStreamer); ok {
		err = streamer.streamJSON(out)
	} else {
		err = encodeJSON(out, value, "")
	}
	if err != nil {
		return err
	}
	out.WriteByte('\n')
	return out.Flush()
}

// encodeJSON writes a value whose lines after the first begin with indent. It also escapes the control
// characters that JSON allows.
func encodeJSON(out *bufio.Writer, value any, indent string) error {
	var document bytes.Buffer
	encoder := json.NewEncoder(&document)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent(indent, "  ")
	if err := encoder.Encode(value); err != nil {
		return err
	}
	for _, r := range strings.TrimSuffix(document.String(), "\n") {
		if unicode.IsGraphic(r) || r == '\n' {
			out.WriteRune(r)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			fmt.Fprintf(out, `\u%04x`, unit)
		}
	}
	return nil
}

func number[T int | int64](n T) string { return strconv.FormatInt(int64(n), 10) }

// count returns a number with a noun whose plural ends in s.
func count[T int | int64](n T, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return number(n) + " " + noun + "s"
}

// timestamp returns a time in UTC, or "" for the zero time.
func timestamp(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339)
}

// span rounds a duration to what a reader cares about.
func span(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d >= 2*day:
		return fmt.Sprintf("%dd%dh", d/day, d%day/time.Hour)
	case d >= time.Second:
		return d.Round(time.Second).String()
	}
	return max(d, 0).Round(time.Millisecond).String()
}
