// Package websockets ties a WebSocket to the session of its handshake: messages keep the session alive,
// and a logout closes the connection.
package websockets

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"time"

	"golang.org/x/net/websocket"

	"github.com/redispatterns/redispatterns/session"
)

// A User is the data of a session.
type User struct {
	ID    int64  `redis:"user_id"`
	Draft string `redis:"draft"`
}

// Drafts saves each message as the user's draft. It looks for a logout once per interval.
func Drafts(sessions *session.Manager[User], interval time.Duration) http.Handler {
	return sessions.RequireUser(websocket.Server{Handshake: checkOrigin, Handler: func(conn *websocket.Conn) {
		ctx, cancel := context.WithCancel(conn.Request().Context())
		defer cancel()
		sess, err := sessions.Get(ctx)
		if err == nil {
			err = serve(ctx, sess, receive(ctx, conn), interval)
		}
		if err != nil && !errors.Is(err, session.ErrNotFound) {
			slog.ErrorContext(ctx, "websocket", "err", err)
		}
	}})
}

// serve returns when the connection must close: with ErrNotFound if the session has ended.
func serve(ctx context.Context, sess *session.Session[User], messages <-chan string, interval time.Duration) (err error) {
	for ticks := time.Tick(interval); err == nil; {
		select {
		case message, open := <-messages:
			if !open {
				return nil
			}
			err = sess.Update(ctx, func(user *User) error { // counts as use
				user.Draft = message
				return nil
			})
		case <-ticks:
			err = sess.Reload(ctx) // does not count as use
		}
	}
	return err
}

func receive(ctx context.Context, conn *websocket.Conn) <-chan string {
	conn.MaxPayloadBytes = 8 << 10
	messages := make(chan string)
	go func() {
		defer close(messages)
		var message string
		for websocket.Message.Receive(conn, &message) == nil {
			select {
			case messages <- message:
			case <-ctx.Done():
				return
			}
		}
	}()
	return messages
}

// checkOrigin refuses pages of other origins. The handshake is a GET, which CSRF protection lets pass.
func checkOrigin(config *websocket.Config, r *http.Request) error {
	if origin, err := websocket.Origin(config, r); err != nil || origin == nil || origin.Host != r.Host {
		return errors.New("the page has another origin")
	}
	return nil
}
