package waitqueue_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/ratelimit/internal/waitqueue"
)

var line = waitqueue.LineID{Key: "u"}

func TestOnlyTheFrontMayReserveAfterADenial(t *testing.T) {
	t.Parallel()
	q := waitqueue.New()
	head, second, third := q.Join(line, 3), q.Join(line, 2), q.Join(line, 1)
	require.True(t, third.Turn().MayReserve, "nobody has been denied yet")

	require.Zero(t, head.Park(true))
	require.Equal(t, 3, second.Park(false))
	require.Equal(t, 5, third.Park(false))
	require.False(t, second.Turn().MayReserve)
	require.True(t, q.Join(waitqueue.LineID{Key: "v"}, 1).Turn().MayReserve, "another key")

	head.Hold(42)
	require.Len(t, second.Woken(), 1)
	require.Equal(t, waitqueue.Turn{IsHead: true, MayReserve: true, NotBefore: 42}, second.Turn())
	require.False(t, third.Turn().MayReserve)
	second.Widen(2)
	require.True(t, third.Turn().MayReserve)
}

func TestResetForgetsTheReservationsOfOneKey(t *testing.T) {
	t.Parallel()
	q := waitqueue.New()
	other := waitqueue.LineID{Key: "v"}
	holder, next := q.Join(line, 1), q.Join(line, 1)
	holder.Reached(time.Minute, time.Second)
	holder.Hold(42)
	q.Join(other, 1).Hold(7)
	require.NotZero(t, next.Turn().FarUntil)

	q.Reset(line.Key)
	require.Len(t, next.Woken(), 1)
	require.Equal(t, waitqueue.Turn{IsHead: true, MayReserve: true}, next.Turn())
	require.EqualValues(t, 7, q.Join(other, 1).Turn().NotBefore)
	require.NotPanics(t, func() { holder.Leave(true) })
}

func TestLineOutlivesItsTicketsOnlyUntilAFarReservationIsDue(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		q := waitqueue.New()
		q.Join(line, 1).Leave(false)
		require.Zero(t, q.Len())

		far := q.Join(line, 1)
		far.Reached(time.Minute, time.Second)
		far.Leave(false)
		time.Sleep(time.Minute)
		require.Equal(t, 1, q.Len())
		time.Sleep(2 * time.Second)
		require.Zero(t, q.Len())
	})
}
