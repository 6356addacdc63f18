package main

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"
)

// A server is a redis-server under callgrind.
type server struct {
	admin   *redis.Client
	process *exec.Cmd
	ended   chan struct{}
	dir     string
	dumps   int
}

func startServer() (*server, error) {
	for _, program := range []string{"valgrind", "redis-server"} {
		if _, err := exec.LookPath(program); err != nil {
			return nil, fmt.Errorf("install %s: %w", program, err)
		}
	}
	dir, err := os.MkdirTemp("", "costs")
	if err != nil {
		return nil, err
	}
	socket := filepath.Join(dir, "redis.sock")
	s := &server{dir: dir, ended: make(chan struct{})}
	s.process = exec.Command("valgrind", "--tool=callgrind", "--callgrind-out-file=count",
		// Only the work for clients counts. That of timers grows with the time, and so with the machine's load.
		"--toggle-collect=readQueryFromClient",
		// ECHO writes the count since the last ECHO to the next numbered file.
		"--dump-before=echoCommand",
		// The slow log would cost more for commands that a busy machine delays.
		"redis-server", "--port", "0", "--unixsocket", socket, "--save", "", "--hz", "1", "--slowlog-log-slower-than", "-1",
		"--latency-tracking", "no")
	var output bytes.Buffer
	s.process.Dir, s.process.Stdout, s.process.Stderr = dir, &output, &output
	if err := s.process.Start(); err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	go func() {
		_ = s.process.Wait()
		close(s.ended)
	}()
	s.admin = redis.NewClient(&redis.Options{Network: "unix", Addr: socket, ReadTimeout: patience})
	if !s.listens(socket) {
		s.stop()
		return nil, fmt.Errorf("redis-server has not started:\n%s", &output)
	}
	return s, nil
}

// listens waits until the server accepts connections, and reports false if it ends or takes too long.
func (s *server) listens(socket string) bool {
	for timeout := time.After(patience); ; {
		if c, err := net.Dial("unix", socket); err == nil {
			return c.Close() == nil
		}
		select {
		case <-s.ended:
			return false
		case <-timeout:
			return false
		case <-time.After(50 * time.Millisecond):
		}
	}
}

func (s *server) stop() {
	_ = s.admin.Close()
	_ = s.process.Process.Kill()
	<-s.ended
	_ = os.RemoveAll(s.dir)
}

var totals = regexp.MustCompile(`(?m)^totals: ([1-9]\d*)`)

// instructions returns how many instructions Redis has executed since the last call.
func (s *server) instructions() (float64, error) {
	if err := s.admin.Echo(ctx, "").Err(); err != nil {
		return 0, err
	}
	s.dumps++
	dump, _ := os.ReadFile(filepath.Join(s.dir, "count."+strconv.Itoa(s.dumps)))
	total := totals.FindSubmatch(dump)
	if total == nil {
		return 0, errors.New("callgrind has counted nothing: redis-server needs the symbols echoCommand and readQueryFromClient")
	}
	return strconv.ParseFloat(string(total[1]), 64)
}
