// Lock is the shortest program with a lock. It needs a Redis on localhost.
package main

import (
	"context"
	"fmt"
	"log"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/lock"
)

func main() {
	rdb, err := redispatterns.Connect(context.Background(), "localhost:6379")
	if err != nil {
		log.Fatal(err)
	}
	locks, err := lock.New(rdb, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close()
	err = lock.Do(context.Background(), locks.Mutex("invoice:42").Lock, func(ctx context.Context, _ *lock.Lease) error {
		fmt.Println("no other process sends invoice 42 now")
		return ctx.Err() // ctx is canceled if the lock is lost
	})
	if err != nil {
		log.Print(err)
	}
}
