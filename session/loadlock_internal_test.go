package session

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWaitGraphRefusesOnlyCycles(t *testing.T) {
	t.Parallel()
	a, b, c := new(loadLock), new(loadLock), new(loadLock)
	require.False(t, a.addWaiters([]*loadLock{a}))
	require.True(t, b.addWaiters([]*loadLock{a}))
	require.True(t, c.addWaiters([]*loadLock{b}))
	require.True(t, c.addWaiters([]*loadLock{a}))
	require.False(t, a.addWaiters([]*loadLock{c}))
	c.removeWaiters([]*loadLock{a})
	require.False(t, a.addWaiters([]*loadLock{c}), "a still waits for c through b")
	b.removeWaiters([]*loadLock{a})
	require.True(t, a.addWaiters([]*loadLock{c}))

	outer := context.WithoutCancel(&loadContext{t.Context(), a})
	held := heldLocks(&loadContext{outer, b})
	require.Len(t, held, 2)
	require.Same(t, a, held[1])
}
