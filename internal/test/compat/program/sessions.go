package main

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"time"

	"github.com/google/uuid"
	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/session"
)

type account struct {
	User   string        `redis:"user"`
	Visits int           `redis:"visits"`
	Large  uint64        `redis:"large"`
	Ratio  float64       `redis:"ratio"`
	Admin  bool          `redis:"admin"`
	Bytes  []byte        `redis:"bytes"`
	Note   string        `redis:"note,omitempty"`
	Since  time.Time     `redis:"since"`
	Pause  time.Duration `redis:"pause"`
	Addr   netip.Addr    `redis:"addr"`
	Tenant uuid.NullUUID `redis:"tenant"`
}

func newAccount(user string) account {
	return account{
		User: user, Large: 1<<64 - 1, Ratio: 0.1, Admin: true, Bytes: []byte{0, 255}, Note: "田中 {x}",
		Since: time.Unix(1e9, 1).UTC(), Pause: time.Second, Addr: netip.IPv6Loopback(),
		Tenant: uuid.NullUUID{UUID: uuid.NameSpaceDNS, Valid: true},
	}
}

func visit(a *account) error { a.Visits++; return nil }

func sessions(client redis.UniversalClient) {
	store := must(session.New[account](client, &session.Options{
		UserField: "user", MaxPerUser: 3, IdleTimeout: time.Hour, Grace: time.Minute, Timeout: patient,
	}))
	if *step == 0 {
		keep("member", must(store.Start(ctx, newAccount("member"))).Token())
		keep("guest", must(store.Start(ctx, newAccount(""))).Token())
	}
	for _, name := range []string{"member", "guest"} {
		continueSession(client, store, name)
	}
	logouts(store)
	cookies(store)
}

func continueSession(client redis.UniversalClient, store *session.Store[account], name string) {
	sess := must(store.Load(ctx, kept(name)))
	say(name, sess.Data, time.Since(sess.CreatedAt).Round(time.Hour), time.Until(sess.ExpiresAt).Round(time.Hour))
	if *step > 0 {
		say(name, "grace", opens(store, name+"-replaced"))
	}
	sess.Data.Note = own("note")
	check(sess.Save(ctx))
	check(sess.Update(ctx, visit))
	say(name, "by ID", must(store.ByID(ctx, sess.ID)).Data)

	check(client.PExpire(ctx, "session:"+sess.ID, 10*time.Minute).Err()) // as if it had been idle
	sess = must(store.Load(ctx, sess.Token()))
	say(name, "renewed", must(client.PTTL(ctx, "session:"+sess.ID).Result()).Round(time.Hour))

	keep(name+"-replaced", sess.Token())
	check(sess.Rotate(ctx))
	keep(name, sess.Token())
}

// logouts ends the sessions of the step before in each way, and starts new ones for the same users.
func logouts(store *session.Store[account]) {
	if *step > 0 {
		check(store.UpdateAll(ctx, "others", visit))
		check(store.EndAll(ctx, "all"))
		check(store.EndAll(ctx, "others", must(store.Load(ctx, kept(previous("others-a")))).ID))
		check(must(store.Load(ctx, kept(previous("one-a")))).End(ctx))
	}
	for _, user := range []string{"all", "others", "one", "displaced"} {
		for _, device := range []string{"-a", "-b"} {
			keep(own(user+device), must(store.Start(ctx, newAccount(user))).Token())
		}
		for earlier := range *step + 1 {
			say(user, earlier, opens(store, fmt.Sprint(user, "-a", earlier)), opens(store, fmt.Sprint(user, "-b", earlier)))
		}
		listed, visits := must(store.List(ctx, user)), 0
		for _, sess := range listed {
			visits += sess.Data.Visits
		}
		say(user, "listed", len(listed), visits)
	}
}

func opens(store *session.Store[account], name string) bool {
	_, err := store.Load(ctx, kept(name))
	if errors.Is(err, session.ErrNotFound) {
		return false
	}
	check(err)
	return true
}

// cookies continues a remembered session through HTTP.
func cookies(store *session.Store[account]) {
	manager := must(session.NewManager(store, nil))
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/", nil)
	if *step > 0 {
		r.Header.Set("Cookie", kept("cookie"))
	}
	manager.Middleware(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if *step == 0 {
			must(manager.Remember(w, r, newAccount("browser"), 10*time.Hour))
			return
		}
		check(manager.EndByID(r.Context(), must(store.Start(ctx, newAccount("browser"))).ID))
		check(manager.EndOthers(r.Context()))
		say("remembered", must(manager.Rotate(w, r)).Data, len(must(manager.List(r.Context()))))
	})).ServeHTTP(w, r)
	for _, cookie := range w.Result().Cookies() {
		say("cookie", cookie.Name, (time.Duration(cookie.MaxAge) * time.Second).Round(time.Hour))
		keep("cookie", cookie.Name+"="+cookie.Value)
	}
}
