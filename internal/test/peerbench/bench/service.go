package bench

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"time"
)

// service saturates a net/http server over keep-alive connections, one for each worker.
func (r *Run) service() error {
	workers := slices.Max(r.Workers)
	const title = "http/saturated net/http server: a fixed window and a session load per request"
	return table(r, title, workers, Services, func(c Contender[ServiceConfig, Service]) (work, error) {
		s, err := c.New(ServiceConfig{
			Limiter:  LimiterConfig{Conn: r.conn(workers), Limit: 1_000_000, Period: time.Minute},
			Sessions: SessionConfig{Conn: r.conn(workers), TTL: sessionTTL},
		})
		if err != nil {
			return work{}, err
		}
		server := httptest.NewServer(s.handler())
		var visitors []*visitor
		w := work{
			op: func(_ context.Context, g, _ int) error { return visitors[g].get() },
			close: func() error {
				for _, v := range visitors {
					v.conn.Close()
				}
				server.Close()
				return errors.Join(s.Limiter.Close(), s.Sessions.Close())
			},
		}
		for i := range workers {
			v, err := newVisitor(server.Listener.Addr().String(), s.Sessions, i)
			if err != nil {
				return work{}, errors.Join(err, w.close())
			}
			visitors = append(visitors, v)
		}
		return w, nil
	})
}

func (s Service) handler() http.Handler {
	app := s.Sessions.Handler(func(s Session) string { return readingApp(s) + "\n" })
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch allowed, err := s.Limiter.Allow(r.Context(), r.RemoteAddr); {
		case err != nil:
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		case !allowed:
			http.Error(w, errDenied.Error(), http.StatusTooManyRequests)
		default:
			app.ServeHTTP(w, r)
		}
	})
}

// A visitor is an HTTP client for responses of one line. It shares the processors with the server,
// and an http.Client would take as much of them as the server does.
type visitor struct {
	conn          net.Conn
	request, want []byte
	response      [4096]byte
}

func newVisitor(addr string, store SessionStore, i int) (*visitor, error) {
	cookie, err := createSession(store, i)
	if err != nil {
		return nil, err
	}
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return nil, err
	}
	request := fmt.Appendf(nil, "GET / HTTP/1.1\r\nHost: %s\r\nCookie: %s\r\n\r\n", addr, cookie)
	return &visitor{conn: conn, request: request, want: []byte(userName(i) + "\n")}, nil
}

func (v *visitor) get() error {
	if _, err := v.conn.Write(v.request); err != nil {
		return err
	}
	for length := 0; length < len(v.response); {
		n, err := v.conn.Read(v.response[length:])
		if err != nil {
			return err
		}
		length += n
		switch _, body, _ := bytes.Cut(v.response[:length], []byte("\r\n\r\n")); {
		case bytes.Equal(body, v.want):
			return nil
		case bytes.HasSuffix(body, []byte("\n")):
			return fmt.Errorf("unexpected response %q", body)
		}
	}
	return errors.New("the response is too long")
}
