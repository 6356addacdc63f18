package tracing

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/session"
)

func TestSpansShowNoSecretAndNoFalseError(t *testing.T) {
	spans := tracetest.NewSpanRecorder()
	otel.SetTracerProvider(trace.NewTracerProvider(trace.WithSpanProcessor(spans)))
	ctx, request := otel.Tracer("test").Start(t.Context(), "request")
	rdb, err := connectTraced(ctx, miniredis.RunT(t).Addr())
	require.NoError(t, err)
	defer rdb.Close()

	secrets := append(useSession(ctx, t, rdb), useLocks(ctx, t, rdb)...)

	var all, ofRequest strings.Builder
	for _, span := range spans.Ended() {
		fmt.Fprintln(&all, span.Status().Description)
		for _, attribute := range span.Attributes() {
			fmt.Fprintln(&all, attribute.Value.AsInterface())
			if span.Parent().Equal(request.SpanContext()) {
				fmt.Fprintln(&ofRequest, attribute.Value.AsInterface())
			}
		}
	}
	for _, want := range []string{"hgetall session:", "lock:invoice", "[redacted]"} {
		require.Contains(t, ofRequest.String(), want)
	}
	for line := range strings.Lines(all.String()) {
		for _, unwanted := range append(secrets, "no reply from") {
			require.NotContains(t, line, unwanted)
		}
	}
}

type account struct {
	ID     string `redis:"id"`
	APIKey string `redis:"api_key"`
}

func useSession(ctx context.Context, t *testing.T, rdb redispatterns.Client) (secrets []string) {
	store, err := session.New[account](rdb, &session.Options{UserField: "id", Timeout: time.Minute})
	require.NoError(t, err)
	sess, err := store.Start(ctx, account{ID: "42", APIKey: "hunter1"})
	require.NoError(t, err)
	_, first, _ := strings.Cut(sess.Token(), ".")
	sess.Data.APIKey = "hunter2"
	require.NoError(t, sess.Save(ctx))
	require.NoError(t, sess.Update(ctx, func(a *account) error { a.APIKey = "hunter3"; return nil }))
	require.NoError(t, sess.Rotate(ctx))
	_, second, _ := strings.Cut(sess.Token(), ".")
	_, err = store.Load(ctx, sess.Token())
	require.NoError(t, err)
	require.NoError(t, sess.End(ctx))
	return []string{"hunter", first, second}
}

func useLocks(ctx context.Context, t *testing.T, rdb redispatterns.Client) (tokens []string) {
	locks, err := lock.New(rdb, nil)
	require.NoError(t, err)
	defer locks.Close()
	for _, acquire := range []lock.AcquireFunc{
		locks.Mutex("invoice").Lock, locks.RWMutex("catalog").RLock, locks.Semaphore("exports", 2).Acquire,
	} {
		lease, err := acquire(ctx)
		require.NoError(t, err)
		tokens = append(tokens, lease.Token())
		require.NoError(t, lease.Extend(ctx, time.Minute))
		require.NoError(t, lease.Release(ctx))
	}
	return tokens
}
