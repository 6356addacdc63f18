package waitqueue_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/ratelimit/internal/quota"
	"github.com/redispatterns/redispatterns/ratelimit/internal/waitqueue"
)

var line = waitqueue.LineID{Key: "u"}

func TestOnlyTheFrontMayReserveAfterADenial(t *testing.T) {
	t.Parallel()
	q := waitqueue.New()
	head, second, third := q.Join(line, 3), q.Join(line, 2), q.Join(line, 1)
	require.True(t, third.Turn().MayReserve, "nobody has been denied yet")

	require.Zero(t, head.Park(head.Turn()))
	require.Equal(t, 3, second.Park(second.Turn()))
	require.Equal(t, 5, third.Park(third.Turn()))
	require.False(t, second.Turn().MayReserve)
	require.True(t, q.Join(waitqueue.LineID{Key: "v"}, 1).Turn().MayReserve, "another key")

	head.SetReserved(42)
	require.Len(t, second.Woken(), 1)
	require.Equal(t, waitqueue.Turn{IsHead: true, MayReserve: true, NotBefore: 42}, second.Turn())
	require.False(t, third.Turn().MayReserve)
	second.SetMaxInFlight(2)
	require.True(t, third.Turn().MayReserve)
}

func TestResetForgetsTheReservationsOfOneKey(t *testing.T) {
	t.Parallel()
	q := waitqueue.New()
	other := waitqueue.LineID{Key: "v"}
	holder, next := q.Join(line, 1), q.Join(line, 1)
	holder.NoteReservation(time.Minute, time.Second)
	holder.SetReserved(42)
	q.Join(other, 1).SetReserved(7)
	require.NotZero(t, next.Turn().NextLongAt)

	q.Reset(line.Key)
	require.Len(t, next.Woken(), 1)
	require.Equal(t, waitqueue.Turn{IsHead: true, MayReserve: true}, next.Turn())
	require.EqualValues(t, 7, q.Join(other, 1).Turn().NotBefore)
	require.NotPanics(t, func() { holder.Leave() })
}

func TestLineOutlivesItsTicketsOnlyUntilAFarReservationIsDue(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		q := waitqueue.New()
		q.Join(line, 1).Leave()
		require.Zero(t, q.Len())

		far := q.Join(line, 1)
		far.NoteReservation(time.Minute, time.Second)
		far.Leave()
		time.Sleep(time.Minute)
		require.Equal(t, 1, q.Len())
		time.Sleep(2 * time.Second)
		require.Zero(t, q.Len())
	})
}

func TestEachLimitOfAKeyHasItsOwnLine(t *testing.T) {
	t.Parallel()
	q := waitqueue.New()
	view := waitqueue.LineID{Key: line.Key, Limit: quota.Limit{Events: 1, Per: time.Hour}}
	slow, fast := q.Join(view, 1), q.Join(line, 1)
	slow.SetReserved(42)
	require.Equal(t, waitqueue.Turn{IsHead: true, MayReserve: true}, fast.Turn())
	fast.Leave()
	next := q.Join(view, 1)
	require.EqualValues(t, 42, next.Turn().NotBefore)
	slow.Leave()
	next.Leave()
	require.Zero(t, q.Len())
}

func TestReservationsAreFiledInOrderOfTime(t *testing.T) {
	t.Parallel()
	q := waitqueue.New()
	a, b, c := q.Join(line, 1), q.Join(line, 1), q.Join(line, 1)
	previous := func() []int64 {
		return []int64{a.PreviousReservation(), b.PreviousReservation(), c.PreviousReservation()}
	}
	c.SetReserved(30)
	a.SetReserved(10)
	b.SetReserved(20)
	require.Equal(t, []int64{0, 10, 20}, previous())
	c.SetReserved(5)
	require.Equal(t, []int64{5, 10, 0}, previous())
	require.EqualValues(t, 20, q.Join(line, 1).Turn().NotBefore)
}

func TestADenialCorrectsOnlyAnEarlierReservation(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		q := waitqueue.New()
		head, other := q.Join(line, 1), q.Join(line, 1)
		before := other.Turn()
		head.NoteReservation(time.Minute, time.Second)
		other.NoteNextFreeSlot(before, 3*time.Second, time.Second)
		require.Equal(t, 59*time.Second, time.Until(head.Turn().NextLongAt), "Redis may have denied first")
		head.NoteNextFreeSlot(head.Turn(), 3*time.Second, time.Second)
		require.Equal(t, 2*time.Second, time.Until(head.Turn().NextLongAt))
	})
}

// workPerWaiter takes n waiters through all states, and returns the search steps and wake-ups for each.
func workPerWaiter(n int) float64 {
	q, tickets, wakeUps := waitqueue.New(), make([]*waitqueue.Ticket, n), 0
	countWakeUps := func() {
		for _, t := range tickets {
			select {
			case <-t.Woken():
				wakeUps++
			default:
			}
		}
	}
	for i := range tickets {
		tickets[i] = q.Join(line, 1)
		tickets[i].Park(tickets[i].Turn())
	}
	staying, canceling := tickets[:n/2], tickets[n/2:]
	for _, t := range slices.Backward(canceling) {
		t.Leave()
		countWakeUps()
	}
	for _, t := range staying {
		t.SetReserved(max(t.Turn().NotBefore, 100) + 1)
		countWakeUps()
	}
	for _, t := range staying { // All move up.
		t.SetReserved(t.PreviousReservation() + 1)
		countWakeUps()
	}
	for _, t := range staying {
		t.Leave()
		countWakeUps()
	}
	return float64(tickets[0].Steps()+wakeUps) / float64(n)
}

func TestWorkPerWaiterDoesNotGrow(t *testing.T) {
	t.Parallel()
	require.InEpsilon(t, workPerWaiter(100), workPerWaiter(1000), 0.05)
}
