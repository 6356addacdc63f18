package session_test

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"time"

	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/memredis"
	"github.com/redispatterns/redispatterns/session"
)

// A user may be logged in on one device. The device that a login displaces learns the reason.
func Example_signedInElsewhere() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	type User struct {
		ID int64 `redis:"user_id"`
	}

	noteDisplaced := session.ObserverFunc(func(ctx context.Context, event session.Event) {
		if event.Kind == session.Displaced {
			rdb.Set(ctx, "displaced:"+event.ID, 1, time.Hour) // if this fails, only the explanation is lost
		}
	})
	explain := func(w http.ResponseWriter, r *http.Request) {
		message := "please log in"
		if cookie, err := r.Cookie("__Host-session"); err == nil {
			id, _, _ := strings.Cut(cookie.Value, ".")
			if rdb.Exists(r.Context(), "displaced:"+id).Val() == 1 {
				message = "you signed in elsewhere"
			}
		}
		http.Error(w, message, http.StatusUnauthorized)
	}
	store, err := session.New[User](rdb, &session.Options{UserField: "user_id", MaxPerUser: 1, Observer: noteDisplaced})
	if err != nil {
		log.Fatal(err)
	}
	sessions, err := session.NewManager(store, &session.ManagerOptions{OnMissing: explain})
	if err != nil {
		log.Fatal(err)
	}

	var devices []*http.Cookie
	for range 2 {
		sess, err := store.Start(context.Background(), User{ID: 42})
		if err != nil {
			log.Fatal(err)
		}
		devices = append(devices, sessions.Cookie(sess))
	}
	page := sessions.RequireUser(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "welcome") }))
	for i, cookie := range devices {
		w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil)
		r.AddCookie(cookie)
		page.ServeHTTP(w, r)
		fmt.Printf("device %d: %s", i+1, w.Body)
	}
	// Output:
	// device 1: you signed in elsewhere
	// device 2: welcome
}

// A session ends when the OAuth token of its login expires. A session keeps the timeouts that it began
// with, so each login makes a Store with that Lifetime, and the usual Store serves all other requests.
func Example_endWithOAuthToken() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	type User struct {
		ID int64 `redis:"user_id"`
	}
	opts := session.Options{UserField: "user_id"}
	store, err := session.New[User](rdb, &opts)
	if err != nil {
		log.Fatal(err)
	}

	startUntil := func(w http.ResponseWriter, r *http.Request, user User, expiry time.Time) (*session.Session[User], error) {
		opts := opts
		opts.Lifetime = max(time.Until(expiry), time.Millisecond) // a negative Lifetime would mean 100 years
		store, err := session.New[User](rdb, &opts)
		if err != nil {
			return nil, err
		}
		sessions, err := session.NewManager(store, nil) // with the options of your usual Manager
		if err != nil {
			return nil, err
		}
		return sessions.Start(w, r, user)
	}

	w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/oauth/callback", nil)
	sess, err := startUntil(w, r, User{ID: 42}, time.Now().Add(10*time.Minute))
	if err != nil {
		log.Fatal(err)
	}
	sess, err = store.Load(r.Context(), sess.Token())
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("the session ends in", time.Until(sess.ExpiresAt).Round(time.Minute))
	// Output: the session ends in 10m0s
}

// Parallel requests find that the access token has expired, but the provider accepts each refresh token
// only once. One request redeems it, and the others use the result.
func Example_singleUseRefreshToken() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	type Tokens struct {
		Access  string    `redis:"access"`
		Refresh string    `redis:"refresh"`
		Expiry  time.Time `redis:"expiry"`
	}
	store, err := session.New[Tokens](rdb, nil)
	if err != nil {
		log.Fatal(err)
	}
	locks, err := lock.New(rdb, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close()
	redeem := func(_ context.Context, refresh string) (Tokens, error) { // your call to the provider, with a timeout
		fmt.Println("redeeming", refresh)
		return Tokens{Access: "access-2", Refresh: "refresh-2", Expiry: time.Now().Add(time.Hour)}, nil
	}

	refresh := func(ctx context.Context, sess *session.Session[Tokens]) error {
		ctx = context.WithoutCancel(ctx) // the new tokens must be saved even if the client hangs up
		acquire := lock.Within(10*time.Second, locks.Mutex("refresh:"+sess.ID).Lock)
		return lock.Do(ctx, acquire, func(ctx context.Context, _ *lock.Lease) error {
			if err := sess.Reload(ctx); err != nil || time.Now().Before(sess.Data.Expiry) {
				return err // nil if another request has refreshed the tokens
			}
			tokens, err := redeem(ctx, sess.Data.Refresh)
			if err != nil {
				return err
			}
			sess.Data = tokens
			return sess.Save(context.WithoutCancel(ctx)) // and even if the lock was lost
		})
	}

	ctx := context.Background()
	started, err := store.Start(ctx, Tokens{Access: "access-1", Refresh: "refresh-1", Expiry: time.Now().Add(-time.Minute)})
	if err != nil {
		log.Fatal(err)
	}
	var requests sync.WaitGroup
	for range 3 {
		requests.Go(func() {
			sess, err := store.Load(ctx, started.Token())
			if err == nil && !time.Now().Before(sess.Data.Expiry) {
				err = refresh(ctx, sess)
			}
			if err != nil {
				log.Fatal(err)
			}
			fmt.Println("using", sess.Data.Access)
		})
	}
	requests.Wait()
	// Output:
	// redeeming refresh-1
	// using access-2
	// using access-2
	// using access-2
}
