package main

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/examples/internal/apptest"
	"github.com/redispatterns/redispatterns/lock"
)

func TestTransfersInBothDirections(t *testing.T) {
	t.Parallel()
	rdb, _ := apptest.Redis(t)
	locks, err := lock.New(rdb, nil)
	require.NoError(t, err)
	defer locks.Close()
	a := newAccounts(map[string]int64{"alice": 100, "bob": 100})
	b := bank{locks, a}
	var wg sync.WaitGroup
	for range 10 {
		for _, pair := range [][2]string{{"alice", "bob"}, {"bob", "alice"}} {
			wg.Go(func() {
				if err := b.transfer(context.Background(), pair[0], pair[1], 5); err != nil {
					t.Error(err)
				}
			})
		}
	}
	wg.Wait()
	require.Equal(t, map[string]int64{"alice": 100, "bob": 100}, a.balances)
	require.ErrorContains(t, b.transfer(context.Background(), "alice", "bob", 500), "alice has only 100")
}

// disturbed calls a function before each step.
type disturbed struct {
	*accounts
	before func(step string) error
}

func (d disturbed) Withdraw(ctx context.Context, account string, amount int64) error {
	return cmp.Or(d.before("withdraw "+account), d.accounts.Withdraw(ctx, account, amount))
}

func (d disturbed) Deposit(ctx context.Context, account string, amount int64) error {
	if err := d.before("deposit " + account); err != nil {
		return err
	}
	return d.accounts.Deposit(ctx, account, amount)
}

func TestNoMoneyIsLostOrCreated(t *testing.T) {
	t.Parallel()
	rdb, _ := apptest.Redis(t)
	locks, err := lock.New(rdb, nil)
	require.NoError(t, err)
	defer locks.Close()
	for _, hangUpAt := range []string{"withdraw alice", "deposit bob"} {
		for _, closed := range []bool{false, true} {
			ctx, hangUp := context.WithCancel(t.Context())
			a := newAccounts(map[string]int64{"alice": 100, "bob": 0})
			b := bank{locks, disturbed{a, func(step string) error {
				if step == hangUpAt {
					hangUp()
				}
				if closed && step == "deposit bob" {
					return errors.New("the account is closed")
				}
				return nil
			}}}
			require.Error(t, b.transfer(ctx, "alice", "bob", -70))
			if err := b.transfer(ctx, "alice", "bob", 70); closed {
				require.Error(t, err)
				require.Equal(t, map[string]int64{"alice": 100, "bob": 0}, a.balances)
			} else {
				require.NoError(t, err)
				require.Equal(t, map[string]int64{"alice": 30, "bob": 70}, a.balances)
			}
			hangUp()
		}
	}
}
