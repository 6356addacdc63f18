package lock_test

// This file has the code of docs/locks.md that no program under examples has, and tests it.

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

func TestGuideWait(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, _ *redistest.Server, locks *lock.Locker) {
		mustLock(t, locks.Mutex("report"))
		write := func(context.Context, *lock.Lease) error { return errMine }

		mutex := locks.Mutex("report")
		err := lock.Do(ctx, lock.Within(5*time.Second, mutex.Lock), write)

		require.ErrorIs(t, err, lock.ErrNotAcquired)
	})
}

func TestGuideTTL(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		cart := locks.Mutex("cart:42").WithTTL(2 * time.Second)
		backup := locks.Mutex("backup").WithTTL(5 * time.Minute)

		must(t)(lock.All(cart, backup)(ctx))
		require.Equal(t, 2*time.Second, s.Mini.TTL("lock:cart:42"))
		require.Equal(t, 5*time.Minute, s.Mini.TTL("lock:backup"))
	})
}

func TestGuideLeader(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		ctx, dispatched := short(t, 2500*time.Millisecond), 0
		dispatchJobs := func(context.Context) { dispatched++ }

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

		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.Equal(t, 3, dispatched)
		require.False(t, s.Mini.Exists("lock:scheduler"))
	})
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

func TestGuideCron(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, _ *lock.Locker) {
		// The first run lasts beyond the second tick, and the third tick's run fails.
		start, runs := time.Now(), make(chan int, 100)
		var replicas sync.WaitGroup
		for _, skew := range []time.Duration{0, 0, 20 * time.Second} {
			locks := newLocker(t, s.Client(t), &lock.Options{TTL: time.Minute})
			for minute := range 4 {
				replicas.Go(func() {
					tick := start.Add(time.Duration(minute) * time.Minute)
					time.Sleep(time.Until(tick) + skew)
					_ = runTick(ctx, locks, tick, func(context.Context) error {
						runs <- minute
						if minute == 0 {
							time.Sleep(70 * time.Second)
						}
						return map[int]error{2: errMine}[minute]
					})
				})
			}
		}
		replicas.Wait()
		require.Len(t, runs, 3)
		require.Equal(t, []int{0, 2, 3}, []int{<-runs, <-runs, <-runs})
	})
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
		// A key replays nothing to another user, or for another resource.
		id := fmt.Sprintf("%q %s %q %q", userOf(r), r.Method, r.URL.Path, key)
		// A client that times out will retry, so the work must outlast its connection.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), time.Minute)
		defer cancel()
		var reply *response
		stored, _, err := once.Result(ctx, id, func(ctx context.Context) ([]byte, error) {
			own, err := handle(r.WithContext(ctx))
			if err != nil {
				return nil, err // nothing is stored, so a retry calls handle again
			}
			reply = &own // the order exists, so say that even if Redis fails now
			return json.Marshal(own)
		})
		if reply == nil && err == nil {
			err = json.Unmarshal(stored, &reply)
		}
		if err != nil {
			slog.ErrorContext(ctx, "idempotent request", "err", err)
		}
		if reply == nil {
			http.Error(w, "try again later", http.StatusServiceUnavailable)
			return
		}
		maps.Copy(w.Header(), reply.Header)
		w.WriteHeader(reply.Status)
		_, _ = w.Write(reply.Body)
	}
}

type userKey struct{}

// userOf returns the ID of the authenticated user.
func userOf(r *http.Request) string { return r.Context().Value(userKey{}).(string) }

// request sends a request of an authenticated user, and returns the status and the body of the
// response. All requests have the same Idempotency-Key.
func request(ctx context.Context, handler http.Handler, user, method, path string) string {
	r := httptest.NewRequestWithContext(context.WithValue(ctx, userKey{}, user), method, path, nil)
	r.Header.Set("Idempotency-Key", "8e03978e")
	w := httptest.NewRecorder()
	handler.ServeHTTP(w, r)
	return fmt.Sprint(w.Code, " ", w.Header().Get("Location"), w.Body)
}

// A shop serves the Idempotency-Key recipe. Creating an order takes a second.
type shop struct {
	*http.ServeMux
	orders    atomic.Int32
	meanwhile func() error // It runs before an order is created, and can fail it.
}

func newShop(locks *lock.Locker) *shop {
	mux := http.NewServeMux()
	s := &shop{ServeMux: mux, meanwhile: func() error { return nil }}
	createOrder := func(r *http.Request) (response, error) {
		err := s.meanwhile()
		time.Sleep(time.Second)
		if err := errors.Join(err, r.Context().Err()); err != nil {
			return response{}, err
		}
		location := fmt.Sprint("/orders/", s.orders.Add(1))
		return response{http.StatusCreated, http.Header{"Location": {location}}, []byte(" ok")}, nil
	}
	mux.Handle("POST /orders", idempotent(locks.Once("orders", 24*time.Hour), createOrder))
	mux.Handle("/carts/{id}", idempotent(locks.Once("orders", 24*time.Hour), createOrder))
	return s
}

func (s *shop) order(ctx context.Context) string { return request(ctx, s, "alice", "POST", "/orders") }

func TestGuideIdempotencyKey(t *testing.T) {
	t.Parallel()
	const first, second, unavailable = "201 /orders/1 ok", "201 /orders/2 ok", "503 try again later\n"
	for name, test := range map[string]func(*testing.T, *shop, *breakable){
		"concurrently and again": func(t *testing.T, s *shop, _ *breakable) {
			replies := make(chan string)
			for range 5 {
				go func() { replies <- s.order(ctx) }()
			}
			for range 5 {
				require.Equal(t, first, <-replies)
			}
			require.Equal(t, first, s.order(ctx))
		},
		"another user, method or path": func(t *testing.T, s *shop, _ *breakable) {
			for _, r := range [][3]string{
				{"alice", "POST", "/carts/1"}, {"bob", "POST", "/carts/1"}, {"alice", "PUT", "/carts/1"}, {"alice", "POST", "/carts/2"},
			} {
				request(ctx, s, r[0], r[1], r[2])
			}
			require.EqualValues(t, 4, s.orders.Load())
		},
		"the client hangs up": func(t *testing.T, s *shop, _ *breakable) {
			s.order(short(t, 500*time.Millisecond))
			require.EqualValues(t, 1, s.orders.Load())
			require.Equal(t, first, s.order(ctx))
		},
		"the handler fails": func(t *testing.T, s *shop, _ *breakable) {
			s.meanwhile = func() error { return errMine }
			require.Equal(t, unavailable, s.order(ctx))
			s.meanwhile = func() error { return nil }
			require.Equal(t, first, s.order(ctx))
		},
		"Redis fails after the handler has begun": func(t *testing.T, s *shop, c *breakable) {
			s.meanwhile = func() error { c.fault.Store(&down); return nil }
			require.Equal(t, first, s.order(ctx))
			require.Equal(t, unavailable, s.order(ctx))
			require.EqualValues(t, 1, s.orders.Load())
		},
		"after a day": func(t *testing.T, s *shop, _ *breakable) {
			s.order(ctx)
			redistest.Sleep(25 * time.Hour)
			require.Equal(t, second, s.order(ctx))
		},
	} {
		t.Run(name, func(t *testing.T) {
			breaking(t, func(t *testing.T, c *breakable, locks, _ *lock.Locker) { test(t, newShop(locks), c) })
		})
	}
}

func TestGuideSeats(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, _ *redistest.Server, locks *lock.Locker) {
		mustLock(t, locks.Mutex("seat:12B"))
		book := func(context.Context, *lock.Lease) error { return errMine }

		seats := lock.All(locks.Mutex("seat:12A"), locks.Mutex("seat:12B"))
		err := lock.Do(ctx, lock.Within(0, seats), book)

		require.ErrorIs(t, err, lock.ErrNotAcquired)
		mustLock(t, locks.Mutex("seat:12A"))
	})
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

func TestGuideThreePerUser(t *testing.T) {
	t.Parallel()
	breaking(t, func(t *testing.T, c *breakable, locks, _ *lock.Locker) {
		handler := threePerUser(locks, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			switch r.URL.Path {
			case "/slow":
				<-r.Context().Done()
			case "/panic":
				panic(http.ErrAbortHandler)
			}
		}))
		get := func(ctx context.Context, user, path string) string {
			return request(ctx, handler, user, "GET", path)[:3]
		}
		for range 4 {
			require.Panics(t, func() { get(ctx, "alice", "/panic") })
		}
		connected, hangUp := context.WithCancel(ctx)
		for range 3 {
			go get(connected, "alice", "/slow")
		}
		redistest.Sleep(15 * time.Second)
		require.Equal(t, "429", get(ctx, "alice", "/"))
		require.Equal(t, "200", get(ctx, "bob", "/"))
		hangUp()
		redistest.Sleep(time.Millisecond)
		require.Equal(t, "200", get(ctx, "alice", "/"))
		c.fault.Store(&down)
		require.Equal(t, "503", get(ctx, "alice", "/"))
	})
}

// lockMetrics stands in for prommetrics, which is another module.
type lockMetrics struct{ events }

func (m *lockMetrics) ObserveLock(ctx context.Context, e lock.Event) { m.observe(ctx, e) }

func TestGuideReleaseElsewhere(t *testing.T) {
	t.Parallel()
	metrics := new(lockMetrics)
	virtual(t, &lock.Options{Observe: metrics.ObserveLock}, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		rdb := s.Client(t)

		holds, err := lock.New(rdb, &lock.Options{NoRenew: true, Observe: metrics.ObserveLock})

		require.NoError(t, err)
		defer holds.Close()
		var token string
		hold := func(ctx context.Context) error {
			lease, err := holds.Mutex("seat:12A").WithTTL(10 * time.Minute).TryLock(ctx)
			if err != nil {
				return err // lock.ErrNotAcquired if the seat is taken
			}
			token = lease.Token() // store it with the order

			return nil
		}
		requireNoLoss := func(leases int) {
			t.Helper()
			redistest.Sleep(time.Second)
			counts := map[lock.EventKind]int{}
			for _, kind := range kindsOf(&metrics.events) {
				counts[kind]++
			}
			require.Equal(t, map[lock.EventKind]int{lock.Acquired: leases, lock.Released: leases}, counts)
		}
		for range 5 {
			require.NoError(t, hold(short(t, time.Second)))

			err = locks.Mutex("seat:12A").Release(ctx, token)

			require.NoError(t, err)
		}
		requireNoLoss(5)

		require.NoError(t, hold(ctx))
		adopted := must(t)(locks.Mutex("seat:12A").Adopt(ctx, token))
		require.ErrorIs(t, locks.Mutex("seat:12A").Release(ctx, token), lock.ErrLost, "Adopt has replaced the token")
		require.Equal(t, adopted.Token(), owner(t, rdb, "seat:12A"))
		require.NoError(t, adopted.Release(ctx))
		requireNoLoss(2)

		require.NoError(t, hold(ctx))
		redistest.Sleep(10 * time.Minute)
		requireNoLoss(1)

		require.NoError(t, hold(ctx))
		require.NoError(t, holds.Close())
		redistest.Sleep(5 * time.Minute)
		require.NoError(t, locks.Mutex("seat:12A").Release(ctx, token), "the hold survives its process")
	})
}

func TestGuideStatus(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		mustLock(t, newLocker(t, s.Client(t), nil).Mutex("report"))
		redistest.Sleep(time.Second)

		status, err := locks.Mutex("report").Status(ctx)

		require.NoError(t, err)
		require.Equal(t, hostAndPID(t), status.Label)
	})
}

func cachedPrice(
	ctx context.Context, locks *lock.Locker, productID string, queryPrice func(context.Context, string) ([]byte, error),
) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	price, _, err := locks.Once("price", time.Minute).Result(ctx, productID, func(ctx context.Context) ([]byte, error) {
		price, err := queryPrice(ctx, productID)
		if errors.Is(err, sql.ErrNoRows) {
			return []byte("null"), nil // "not found" is cached too
		}
		return price, err
	})

	return price, err
}

func TestGuideCacheStampede(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		var queries atomic.Int32
		queryPrice := func(ctx context.Context, productID string) ([]byte, error) {
			n := queries.Add(1)
			select {
			case <-time.After(2 * time.Second):
			case <-ctx.Done():
				return nil, ctx.Err()
			}
			return fmt.Append(nil, n), map[string]error{"unknown": sql.ErrNoRows, "failing": errMine}[productID]
		}
		// stampede requires that 20 callers on two servers get the price, or an error if want is empty.
		stampede := func(productID, want string) {
			var callers sync.WaitGroup
			for _, locks := range []*lock.Locker{locks, newLocker(t, s.Client(t), nil)} {
				for range 10 {
					callers.Go(func() {
						price, err := cachedPrice(ctx, locks, productID, queryPrice)
						if string(price) != want || (err != nil) != (want == "") {
							t.Errorf("got %q and %v, want %q", price, err, want)
						}
					})
				}
			}
			callers.Wait()
		}
		stampede("42", "1")
		stampede("42", "1")
		redistest.Sleep(time.Minute)
		stampede("42", "2")
		require.NoError(t, locks.Once("price", time.Minute).Forget(ctx, "42"))
		stampede("42", "3")

		stampede("unknown", "null")
		require.EqualValues(t, 4, queries.Load(), "one query finds nothing for all")

		began := time.Now()
		stampede("failing", "")
		require.InDelta(t, 3*time.Second, time.Since(began), float64(100*time.Millisecond), "not 20 queries in a row")
	})
}
