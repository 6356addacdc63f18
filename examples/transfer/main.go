// Transfer moves money between two accounts of a system that has no transactions. It needs a Redis
// on localhost.
package main

import (
	"context"
	"errors"
	"log"
	"time"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/lock"
)

type bank struct {
	locks    *lock.Locker
	accounts interface {
		Withdraw(ctx context.Context, account string, amount int64) error
		Deposit(ctx context.Context, account string, amount int64) error
	}
}

func main() {
	rdb, err := redispatterns.Connect(context.Background(), "localhost:6379")
	if err != nil {
		log.Fatal(err)
	}
	defer rdb.Close()
	locks, err := lock.New(rdb, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close()
	b := bank{locks, newAccounts(map[string]int64{"alice": 100})}
	if err := b.transfer(context.Background(), "alice", "bob", 70); err != nil {
		log.Print(err)
	}
}

func (b bank) transfer(ctx context.Context, from, to string, amount int64) error {
	if amount <= 0 {
		return errors.New("the amount must be positive")
	}
	both := lock.All(b.locks.Mutex("account:"+from), b.locks.Mutex("account:"+to))
	return lock.Do(ctx, lock.Within(5*time.Second, both), func(ctx context.Context, _ *lock.Lease) error {
		ctx = context.WithoutCancel(ctx) // a canceled step may still take effect, so finish both
		if err := b.accounts.Withdraw(ctx, from, amount); err != nil {
			return err
		}
		if err := b.accounts.Deposit(ctx, to, amount); err != nil {
			return errors.Join(err, b.accounts.Deposit(ctx, from, amount)) // give the money back
		}
		return nil
	})
}
