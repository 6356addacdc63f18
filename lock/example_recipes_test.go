package lock_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"sync"
	"time"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/lock"
)

func ExampleMutex_WithTTL() {
	locks, stop := guideLocker()
	defer stop()
	cart := locks.Mutex("cart:42").WithTTL(2 * time.Second)
	backup := locks.Mutex("backup").WithTTL(5 * time.Minute)

	err := lock.Do(context.Background(), lock.All(cart, backup), func(ctx context.Context, _ *lock.Lease) error {
		status, err := backup.Status(ctx)
		fmt.Println(status.TTL.Round(time.Minute))
		return err
	})
	if err != nil {
		fmt.Println(err)
	}
	// Output: 5m0s
}

// One process acquires a mutex and passes the token on, and another one releases it.
func ExampleMutex_Release() {
	locks, stop := open(&lock.Options{NoRenew: true, Label: "api-1"})
	defer stop()
	ctx := context.Background()
	lease, err := locks.Mutex("export:42").WithTTL(time.Hour).TryLock(ctx)
	if err != nil {
		log.Fatal(err)
	}
	token := lease.Token() // send it to the worker with the job

	status, err := locks.Mutex("export:42").Status(ctx)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("held by", status.Label, "with", status.Waiters, "waiters")

	err = locks.Mutex("export:42").Release(ctx, token)
	fmt.Println(err)
	// Output:
	// held by api-1 with 0 waiters
	// <nil>
}

// Servers that still use redsync hold the key "billing".
func ExampleOptions_noPrefix() {
	ctx := context.Background()
	client, err := redispatterns.Connect(ctx, addr)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	client.SetNX(ctx, "billing", "a token of redsync", time.Minute)

	locks, err := lock.New(client, &lock.Options{NoPrefix: true})
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close()
	_, err = locks.Mutex("billing").TryLock(ctx)
	fmt.Println(err)
	// Output: lock: acquire "billing": not acquired
}

func ExampleLocker_Lead() {
	locks, stop := guideLocker()
	defer stop()
	ctx, shutDown := context.WithCancel(context.Background())
	defer shutDown()
	dispatchJobs := func(context.Context) {
		fmt.Println("dispatching")
		shutDown()
	}

	err := locks.Lead(ctx, "scheduler", func(ctx context.Context, _ *lock.Lease) error {
		for {
			dispatchJobs(ctx) // your work
			select {
			case <-ctx.Done(): // this process is no longer the leader
				return ctx.Err()
			case <-time.After(time.Second):
			}
		}
	})
	fmt.Println(err)
	// Output:
	// dispatching
	// context canceled
}

func runTick(ctx context.Context, locks *lock.Locker, tick time.Time, job func(context.Context) error) error {
	id := tick.UTC().Format(time.RFC3339)
	chosen, err := locks.Once("sync", time.Hour).Do(ctx, id, func(context.Context) error { return nil })
	if err != nil || !chosen {
		return err // nil if another replica has this tick
	}
	lease, err := locks.Mutex("sync").TryLock(ctx)
	if errors.Is(err, lock.ErrNotAcquired) {
		return nil // the last run continues
	}
	if err != nil {
		return err
	}
	defer lease.Release(ctx)
	return job(lease.Context(ctx))
}

// A cron job runs once per tick, and skips a tick while the last run continues.
func ExampleOnce_cron() {
	locks, stop := guideLocker()
	defer stop()
	tick := func(minute int, meanwhile func()) {
		at := time.Date(2026, 1, 1, 3, minute, 0, 0, time.UTC)
		err := runTick(context.Background(), locks, at, func(context.Context) error {
			fmt.Println("run", at.Format("15:04"))
			meanwhile()
			return nil
		})
		if err != nil {
			fmt.Println(err)
		}
	}
	tick(0, func() { tick(1, func() {}) }) // the first run lasts beyond 03:01
	for minute := range 3 {                // a replica whose clock is late
		tick(minute, func() {})
	}
	// Output:
	// run 03:00
	// run 03:02
}

type response struct {
	Status int
	Header http.Header
	Body   []byte
}

func idempotent(once *lock.Once, handle func(*http.Request) (response, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		key := r.Header.Get("Idempotency-Key")
		if key == "" || len(key) > 255 {
			http.Error(w, "Idempotency-Key must have 1 to 255 bytes", http.StatusBadRequest)
			return
		}
		id := fmt.Sprintf("%q %q", userOf(r), key) // nobody can replay another user's response
		// A client that times out will retry, so the work must outlast its connection.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), time.Minute)
		defer cancel()
		stored, _, err := once.Result(ctx, id, func(ctx context.Context) ([]byte, error) {
			first, err := handle(r.WithContext(ctx))
			if err != nil {
				return nil, err // nothing is stored, so a retry calls handle again
			}
			return json.Marshal(first)
		})
		var first response
		if err == nil {
			err = json.Unmarshal(stored, &first)
		}
		if err != nil {
			slog.ErrorContext(r.Context(), "idempotent request", "err", err)
			http.Error(w, "try again later", http.StatusServiceUnavailable)
			return
		}
		maps.Copy(w.Header(), first.Header)
		w.WriteHeader(first.Status)
		_, _ = w.Write(first.Body)
	}
}

type userKey struct{}

// userOf returns the ID of the authenticated user.
func userOf(r *http.Request) string { return r.Context().Value(userKey{}).(string) }

// postAs sends a request of an authenticated user. All of them have the same Idempotency-Key.
func postAs(user string, handler http.Handler) *httptest.ResponseRecorder {
	r := httptest.NewRequestWithContext(context.WithValue(context.Background(), userKey{}, user), "POST", "/orders", nil)
	r.Header.Set("Idempotency-Key", "8e03978e")
	w := httptest.NewRecorder()
	handler.ServeHTTP(w, r)
	return w
}

// A request that repeats an Idempotency-Key gets the first response.
func ExampleOnce_Result() {
	locks, stop := guideLocker()
	defer stop()
	orders := 0
	createOrder := func(*http.Request) (response, error) {
		orders++
		return response{Status: http.StatusCreated, Body: fmt.Append(nil, "order ", orders)}, nil
	}
	mux := http.NewServeMux()
	mux.Handle("POST /orders", idempotent(locks.Once("orders", 24*time.Hour), createOrder))

	for _, user := range []string{"user-1", "user-1", "user-2"} {
		w := postAs(user, mux)
		fmt.Println(w.Code, w.Body)
	}
	// Output:
	// 201 order 1
	// 201 order 1
	// 201 order 2
}

func ExampleOnce_Forget() {
	locks, stop := guideLocker()
	defer stop()
	ctx, reports := context.Background(), locks.Once("report", 48*time.Hour)
	write := func(context.Context) error { return nil }
	fmt.Println(reports.Do(ctx, "2026-08-09", write))
	fmt.Println(reports.Forget(ctx, "2026-08-09"))
	fmt.Println(reports.Do(ctx, "2026-08-09", write))
	// Output:
	// true <nil>
	// <nil>
	// true <nil>
}

func ExampleAll_withoutWaiting() {
	locks, stop := guideLocker()
	defer stop()
	ctx := context.Background()
	if _, err := locks.Mutex("seat:12B").Lock(ctx); err != nil {
		log.Fatal(err)
	}

	seats := lock.All(locks.Mutex("seat:12A"), locks.Mutex("seat:12B"))
	err := lock.Do(ctx, lock.Within(0, seats), func(context.Context, *lock.Lease) error {
		fmt.Println("booking both seats")
		return nil
	})
	if errors.Is(err, lock.ErrNotAcquired) {
		fmt.Println("one of the seats is being booked")
	}

	_, err = locks.Mutex("seat:12A").TryLock(ctx)
	fmt.Println("12A was left free:", err == nil)
	// Output:
	// one of the seats is being booked
	// 12A was left free: true
}

func threePerUser(locks *lock.Locker, next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		permits := locks.Semaphore("requests:"+userOf(r), 3)
		err := lock.Do(r.Context(), permits.TryAcquire, func(ctx context.Context, _ *lock.Lease) error {
			next.ServeHTTP(w, r.WithContext(ctx))
			return nil
		})
		switch {
		case errors.Is(err, lock.ErrNotAcquired):
			http.Error(w, "too many concurrent requests", http.StatusTooManyRequests)
		case err != nil:
			slog.ErrorContext(r.Context(), "concurrency limit", "err", err)
			http.Error(w, "try again later", http.StatusServiceUnavailable)
		}
	}
}

// Each user may have three requests in progress, on all servers together.
func ExampleSemaphore_perUser() {
	locks, stop := guideLocker()
	defer stop()
	started, finish := make(chan struct{}), make(chan struct{})
	slow := threePerUser(locks, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		started <- struct{}{}
		<-finish
	}))
	fast := threePerUser(locks, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	var running sync.WaitGroup
	for range 3 {
		running.Go(func() { postAs("user-1", slow) })
		<-started
	}
	fmt.Println("a fourth request:", postAs("user-1", fast).Code)
	fmt.Println("another user:", postAs("user-2", fast).Code)
	close(finish)
	running.Wait()
	fmt.Println("afterwards:", postAs("user-1", fast).Code)
	// Output:
	// a fourth request: 429
	// another user: 200
	// afterwards: 200
}

func ExampleSemaphore_Acquire_outgoing() {
	locks, stop := guideLocker()
	defer stop()
	ctx := context.Background()
	callGeocoder := func(context.Context) error { _, err := fmt.Println("calling"); return err }

	geocoder := locks.Semaphore("geocoder", 5)
	err := lock.Do(ctx, lock.Within(5*time.Second, geocoder.Acquire), func(ctx context.Context, _ *lock.Lease) error {
		return callGeocoder(ctx) // your request
	})
	if err != nil {
		fmt.Println(err)
	}
	// Output: calling
}
