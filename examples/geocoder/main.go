// Geocoder calls an API that allows five requests at a time, from all servers together. It needs a
// Redis on localhost.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/url"
	"time"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/lock"
)

type geocoder struct {
	url     string
	permits *lock.Semaphore
}

var errBusy = errors.New("the geocoder is busy")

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
	g := geocoder{"http://localhost:9000/", locks.Semaphore("geocoder", 5)}
	place, err := g.lookup(context.Background(), "Tokyo")
	if err != nil {
		log.Print(err)
		return
	}
	fmt.Println(place)
}

func (g geocoder) lookup(ctx context.Context, address string) (place string, err error) {
	acquire := lock.Within(time.Second, g.permits.Acquire)
	err = lock.Do(ctx, acquire, func(ctx context.Context, _ *lock.Lease) error {
		place, err = get(ctx, g.url+"?q="+url.QueryEscape(address))
		return err
	})
	if errors.Is(err, lock.ErrNotAcquired) {
		return "", errBusy
	}
	return place, err
}

func get(ctx context.Context, url string) (string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return "", err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return "", errors.New(resp.Status)
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, 1<<20))
	return string(body), err
}
