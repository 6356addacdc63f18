package bench

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"
)

// Control is a plain RESP2 connection that observes the server. It subtracts its own costs.
type Control struct {
	conn    net.Conn
	r       *bufio.Reader
	infoCPU time.Duration // CPU time of the server for a snapshot
}

// Dial opens a control connection.
func Dial(to Conn) (*Control, error) {
	conn, err := net.DialTimeout("tcp", to.Addr, 5*time.Second)
	if err != nil {
		return nil, err
	}
	c := &Control{conn: conn, r: bufio.NewReaderSize(conn, 64<<10)}
	auth := []string{"AUTH", to.Username, to.Password}
	if to.Username == "" {
		auth = []string{"AUTH", to.Password}
	}
	if to.Password != "" {
		_, err = c.Do(auth...)
	}
	if err == nil {
		_, err = c.Do("SELECT", strconv.Itoa(to.DB))
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	return c, nil
}

// Close closes the connection.
func (c *Control) Close() error { return c.conn.Close() }

// Do sends a command and returns its reply as text. It does not support arrays.
func (c *Control) Do(args ...string) (string, error) {
	if _, err := c.conn.Write(request(args)); err != nil {
		return "", err
	}
	return c.reply()
}

func request(args []string) []byte {
	b := fmt.Appendf(nil, "*%d\r\n", len(args))
	for _, a := range args {
		b = fmt.Appendf(b, "$%d\r\n%s\r\n", len(a), a)
	}
	return b
}

func (c *Control) reply() (string, error) {
	line, err := c.r.ReadString('\n')
	if err != nil {
		return "", err
	}
	line = strings.TrimRight(line, "\r\n")
	if line == "" {
		return "", errors.New("empty reply line")
	}
	switch line[0] {
	case '+', ':':
		return line[1:], nil
	case '-':
		return "", errors.New(line[1:])
	case '$':
		size, err := strconv.Atoi(line[1:])
		if err != nil || size < 0 {
			return "", err
		}
		body := make([]byte, size+2)
		if _, err := io.ReadFull(c.r, body); err != nil {
			return "", err
		}
		return string(body[:size]), nil
	}
	return "", fmt.Errorf("unexpected reply %q", line)
}

// Snapshot has the server's counters.
type Snapshot struct {
	Reads  int64 // socket reads, which are round trips
	NetIn  int64
	NetOut int64
	CPU    time.Duration

	requestLen, replyLen int64
}

var snapshotArgs = []string{"INFO", "stats", "cpu"}

// Snapshot reads the server's counters.
func (c *Control) Snapshot() (Snapshot, error) {
	text, err := c.Do(snapshotArgs...)
	if err != nil {
		return Snapshot{}, err
	}
	return Snapshot{
		Reads:      infoInt(text, "total_reads_processed"),
		NetIn:      infoInt(text, "total_net_input_bytes"),
		NetOut:     infoInt(text, "total_net_output_bytes"),
		CPU:        infoSeconds(text, "used_cpu_user") + infoSeconds(text, "used_cpu_sys"),
		requestLen: int64(len(request(snapshotArgs))),
		replyLen:   int64(len(text) + len(strconv.Itoa(len(text))) + 5),
	}, nil
}

// Calibrate measures the cost of a snapshot.
func (c *Control) Calibrate() error {
	c.infoCPU = 0
	const times = 200
	first, err := c.Snapshot()
	if err != nil {
		return err
	}
	var last Snapshot
	for range times {
		if last, err = c.Snapshot(); err != nil {
			return err
		}
	}
	c.infoCPU = (last.CPU - first.CPU) / times
	return nil
}

// Since returns the differences between two snapshots, without the cost of the snapshots.
func (c *Control) Since(from, to Snapshot) Snapshot {
	return Snapshot{
		Reads:  to.Reads - from.Reads - 1,
		NetIn:  to.NetIn - from.NetIn - to.requestLen,
		NetOut: to.NetOut - from.NetOut - from.replyLen,
		CPU:    max(0, to.CPU-from.CPU-c.infoCPU),
	}
}

// Flush empties the database.
func (c *Control) Flush() error {
	_, err := c.Do("FLUSHDB", "SYNC")
	return err
}

// Memory returns the bytes that the server has allocated.
func (c *Control) Memory() (int64, error) {
	text, err := c.Do("INFO", "memory")
	return infoInt(text, "used_memory"), err
}

// Keys returns the number of keys in the database.
func (c *Control) Keys() (int64, error) {
	text, err := c.Do("DBSIZE")
	if err != nil {
		return 0, err
	}
	return strconv.ParseInt(text, 10, 64)
}

// Version returns the server's name and version.
func (c *Control) Version() (string, error) {
	text, err := c.Do("INFO", "server")
	if v := infoField(text, "valkey_version"); v != "" {
		return "valkey-server " + v, err
	}
	return "redis-server " + infoField(text, "redis_version"), err
}

func infoField(text, name string) string {
	for line := range strings.Lines(text) {
		if v, ok := strings.CutPrefix(line, name+":"); ok {
			return strings.TrimSpace(v)
		}
	}
	return ""
}

func infoInt(text, name string) int64 {
	n, _ := strconv.ParseInt(infoField(text, name), 10, 64)
	return n
}

func infoSeconds(text, name string) time.Duration {
	f, _ := strconv.ParseFloat(infoField(text, name), 64)
	return time.Duration(f * float64(time.Second))
}

// Monitor counts commands with MONITOR, which shows whether a script has called them. commandstats
// does not.
type Monitor struct {
	c    *Control
	to   Conn
	done chan struct{}

	TopLevel, Lua int64
	ByName        map[string]int64
}

const monitorEnd = "peerbench-monitor-end"

// StartMonitor begins to count the commands in the database.
func StartMonitor(to Conn) (*Monitor, error) {
	c, err := Dial(to)
	if err != nil {
		return nil, err
	}
	if _, err := c.Do("MONITOR"); err != nil {
		c.Close()
		return nil, fmt.Errorf("MONITOR: %w", err)
	}
	m := &Monitor{c: c, to: to, done: make(chan struct{}), ByName: map[string]int64{}}
	go m.loop()
	return m, nil
}

func (m *Monitor) loop() {
	defer close(m.done)
	db := fmt.Sprintf("[%d ", m.to.DB)
	for {
		line, err := m.c.r.ReadString('\n')
		if err != nil || strings.Contains(line, monitorEnd) {
			return
		}
		// 1700000000.123456 [0 127.0.0.1:1234] "get" "key"
		from, rest, ok := strings.Cut(line, "] \"")
		if !ok || !strings.Contains(from, db) {
			continue
		}
		name, args, _ := strings.Cut(rest, "\"")
		name = strings.ToUpper(name)
		switch {
		case aside(name, args):
		case strings.HasSuffix(from, " lua"):
			m.Lua++
			m.ByName["lua:"+name]++
		default:
			m.TopLevel++
			m.ByName[name]++
		}
	}
}

// aside reports whether a command belongs to a handshake or to this package.
func aside(name, args string) bool {
	switch name {
	case "HELLO", "AUTH", "SELECT", "INFO":
		return true
	case "CLIENT":
		args = strings.ToLower(strings.TrimLeft(args, " \""))
		return strings.HasPrefix(args, "set") || strings.HasPrefix(args, "maint_notifications")
	}
	return false
}

// Stop stops counting after all commands so far have been seen.
func (m *Monitor) Stop() error {
	defer m.c.Close()
	c, err := Dial(m.to)
	if err != nil {
		return err
	}
	defer c.Close()
	if _, err := c.Do("ECHO", monitorEnd); err != nil {
		return err
	}
	select {
	case <-m.done:
	case <-time.After(10 * time.Second):
		return errors.New("MONITOR did not catch up")
	}
	return nil
}
