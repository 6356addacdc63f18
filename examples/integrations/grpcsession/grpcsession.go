// Package grpcsession authenticates gRPC calls by a session's token, which the client sends as the
// metadata "authorization: Bearer <token>".
package grpcsession

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/redispatterns/redispatterns/session"
)

// A User is the data of a session.
type User struct {
	ID int64 `redis:"user_id"`
}

// Login returns the token for the reply of your login method. Check the password first.
func Login(ctx context.Context, store *session.Store[User], user User) (token string, err error) {
	sess, err := store.Remember(ctx, user, 30*24*time.Hour)
	if err != nil {
		return "", unavailable(ctx, err)
	}
	return sess.Token(), nil
}

// Logout ends the session of the current call, even if the client hangs up.
func Logout(ctx context.Context) error {
	if err := Current(ctx).End(context.WithoutCancel(ctx)); err != nil {
		return unavailable(ctx, err)
	}
	return nil
}

type sessionKey struct{}

// Current returns the session of a call, or nil in a public method.
func Current(ctx context.Context) *session.Session[User] {
	sess, _ := ctx.Value(sessionKey{}).(*session.Session[User])
	return sess
}

// Unary admits only logged-in users, except to the public methods, such as "/shop.Account/Login".
func Unary(store *session.Store[User], public ...string) grpc.UnaryServerInterceptor {
	return func(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (_ any, err error) {
		if !slices.Contains(public, info.FullMethod) {
			if ctx, err = authenticate(ctx, store); err != nil {
				return nil, err
			}
		}
		return handler(ctx, req)
	}
}

func authenticate(ctx context.Context, store *session.Store[User]) (context.Context, error) {
	scheme, token, _ := strings.Cut(strings.Join(metadata.ValueFromIncomingContext(ctx, "authorization"), ","), " ")
	sess, err := store.Load(ctx, token)
	if err != nil && !errors.Is(err, session.ErrNotFound) {
		return nil, unavailable(ctx, err) // not Unauthenticated, or the client would discard its token
	}
	if err != nil || !strings.EqualFold(scheme, "Bearer") || sess.Data.ID == 0 {
		return nil, status.Error(codes.Unauthenticated, "please log in")
	}
	return context.WithValue(ctx, sessionKey{}, sess), nil
}

// Stream is like Unary, for streams. It checks the token once, so a long stream should call
// Current(ctx).Reload regularly to notice a logout.
func Stream(store *session.Store[User], public ...string) grpc.StreamServerInterceptor {
	return func(server any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
		if slices.Contains(public, info.FullMethod) {
			return handler(server, stream)
		}
		ctx, err := authenticate(stream.Context(), store)
		if err != nil {
			return err
		}
		return handler(server, streamWithContext{stream, ctx})
	}
}

type streamWithContext struct {
	grpc.ServerStream
	ctx context.Context
}

func (s streamWithContext) Context() context.Context { return s.ctx }

// unavailable logs the cause and keeps it from the client.
func unavailable(ctx context.Context, err error) error {
	if !errors.Is(err, context.Canceled) {
		slog.ErrorContext(ctx, "session", "err", err)
	}
	return status.Error(codes.Unavailable, "try again later")
}
