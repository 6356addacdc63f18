package session_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/session"
)

// The types in this file have a method of their own for only one direction.

type apiAccount struct {
	Name     string
	TenantID int64
}

func (a apiAccount) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]any{"name": a.Name, "tenant_id": a.TenantID})
}

type apiPointer apiAccount

func (a *apiPointer) MarshalJSON() ([]byte, error) { return apiAccount(*a).MarshalJSON() }

// A rewritten value is written as Out, whatever V is.
type rewritten[V any] struct {
	V   V
	Out any `json:"-"`
}

func (r rewritten[V]) MarshalJSON() ([]byte, error) { return json.Marshal(map[string]any{"V": r.Out}) }

type maskedText string

func (maskedText) MarshalText() ([]byte, error) { return []byte("***"), nil }

type shiftedKey int

func (k shiftedKey) MarshalText() ([]byte, error) { return fmt.Append(nil, int(k)+1), nil }

type firstOnly []string

func (l firstOnly) MarshalJSON() ([]byte, error) { return json.Marshal([]string(l[:min(len(l), 1)])) }

type withPrivate struct {
	Name   string
	tenant int // written by MarshalJSON
	cache  string
}

func (p withPrivate) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]any{"name": p.Name, "tenant": p.tenant, "upper": strings.ToUpper(p.Name)})
}

// stampedNote inherits the UnmarshalJSON of time.Time, which ignores Note.
type stampedNote struct {
	time.Time
	Note string
}

func (n stampedNote) MarshalJSON() ([]byte, error) { return n.Time.MarshalJSON() }

type amount struct{ cents int }

func (a *amount) UnmarshalJSON(text []byte) error { return json.Unmarshal(text, &a.cents) }

// invoiceTotal inherits an UnmarshalJSON that restores the unexported field which it writes.
type invoiceTotal struct{ amount }

func (i invoiceTotal) MarshalJSON() ([]byte, error) { return json.Marshal(i.cents) }

type blanked string

func (blanked) MarshalJSON() ([]byte, error) { return []byte(`""`), nil }

// signup has only an UnmarshalJSON, which lowercases one field and ignores the other.
type signup struct{ Email, Referrer string }

func (s *signup) UnmarshalJSON(text []byte) error {
	var form struct{ Email string }
	err := json.Unmarshal(text, &form)
	s.Email = strings.ToLower(form.Email)
	return err
}

// ring has only an UnmarshalJSON, which builds a cycle.
type ring struct{ Next *ring }

func (r *ring) UnmarshalJSON([]byte) error {
	r.Next = r
	return nil
}

// trail drops its first step whenever it is marshaled, so the next round would empty a stored trail of one.
type trail struct{ Steps []string }

func (t trail) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]any{"steps": t.Steps[min(len(t.Steps), 1):]})
}

// written returns the V that loads after a method has written out for v.
func written[V any](t *testing.T, c *redis.Client, v V, out any) V {
	t.Helper()
	return roundTrip(t, c, inJSON(rewritten[V]{v, out})).V.V
}

func requireWritten[V any](t *testing.T, c *redis.Client, v, out V) {
	t.Helper()
	require.Equal(t, out, written(t, c, v, out))
}

func inJSON[V any](v V) jsonField[V] { return jsonField[V]{v} }

func TestOneWayTypesThatLoseData(t *testing.T) {
	t.Parallel()
	c, now := redistest.Mini(t).Client(t), time.Now()
	account := apiAccount{"tanaka", 7}
	for name, err := range map[string]error{
		"renamed field":       refusal(t, c, inJSON(account)),
		"pointer":             refusal(t, c, inJSON(&account)),
		"pointer receiver":    refusal(t, c, inJSON(apiPointer(account))),
		"nested":              refusal(t, c, inJSON(struct{ A apiAccount }{account})),
		"embedded":            refusal(t, c, inJSON(struct{ apiAccount }{account})),
		"in a slice":          refusal(t, c, inJSON([]apiPointer{apiPointer(account)})),
		"in a map":            refusal(t, c, inJSON(map[string]apiAccount{"a": account})),
		"under a time":        refusal(t, c, inJSON(map[time.Time]apiAccount{now: account})),
		"inside another":      refusal(t, c, inJSON(rewritten[[]apiAccount]{[]apiAccount{account}, []apiAccount{account}})),
		"float to zero":       refusal(t, c, inJSON(rewritten[float64]{0.004, 0})),
		"blanked string":      refusal(t, c, inJSON(blanked("confidential"))),
		"emptied slice":       refusal(t, c, inJSON(rewritten[[]int]{[]int{1}, []int{}})),
		"emptied map":         refusal(t, c, inJSON(rewritten[map[string]int]{map[string]int{"a": 0}, nil})),
		"emptied any":         refusal(t, c, inJSON(rewritten[any]{1, nil})),
		"pointer to false":    refusal(t, c, inJSON(rewritten[*bool]{new(false), nil})),
		"emptied time":        refusal(t, c, inJSON(rewritten[time.Time]{now, nil})),
		"in one element":      refusal(t, c, inJSON(rewritten[[]*apiAccount]{[]*apiAccount{{Name: "a"}, nil, &account}, []apiAccount{account, {Name: "a"}}})),
		"also filtered":       refusal(t, c, inJSON(rewritten[[]apiAccount]{[]apiAccount{account, account}, []apiAccount{account}})),
		"unexported only":     refusal(t, c, inJSON(rewritten[[]struct{ n int }]{[]struct{ n int }{{1}}, []struct{}{{}}})),
		"UnmarshalJSON alone": refusal(t, c, inJSON(signup{Email: "a", Referrer: "confidential"})),
		"inherited Unmarshal": refusal(t, c, inJSON(stampedNote{now, "confidential"})),
	} {
		require.ErrorContains(t, err, "an UnmarshalJSON too", name)
		require.NotContains(t, err.Error(), "confidential", name)
	}
	require.ErrorContains(t, refusal(t, c, inJSON(account)), "apiAccount.TenantID")
	require.Zero(t, c.DBSize(ctx).Val())
}

func TestOneWayTypesMayChangeValues(t *testing.T) {
	t.Parallel()
	c, later := redistest.Mini(t).Client(t), time.Now().Add(time.Hour)
	require.Equal(t, "conf****", written(t, c, "confidential", "conf****"))
	require.Equal(t, 19, written(t, c, 1900, 19))
	require.Equal(t, 50.0, written(t, c, 0.5, 50))
	require.True(t, written(t, c, false, true))
	require.Equal(t, new(0), written(t, c, new(5), 0), "a pointer to zero is not empty")
	require.Equal(t, new("default"), written[*string](t, c, nil, "default"))
	require.Equal(t, 1.0, written[any](t, c, 1, 1))
	require.Equal(t, map[string]any{"Name": "a"}, written[any](t, c, struct{ Name string }{"a"}, map[string]any{"Name": "a"}))
	require.Equal(t, "192.0.2.0", written(t, c, netip.MustParseAddr("192.0.2.7"), "192.0.2.0").String())
	require.True(t, later.Equal(written(t, c, time.Now(), later)))
	require.Zero(t, written(t, c, nullAddr{Addr: netip.IPv6Loopback()}, nil), "another form of NULL")
	require.Equal(t, maskedText("***"), roundTrip(t, c, inJSON(maskedText("confidential"))).V)
	require.Equal(t, withPrivate{Name: "tanaka"}, roundTrip(t, c, inJSON(withPrivate{Name: "tanaka", tenant: 7})).V)
	require.Equal(t, signup{Email: "c@shop.test"}, roundTrip(t, c, inJSON(signup{Email: "C@shop.test"})).V)

	cycle := &ring{}
	cycle.Next = cycle
	require.NotNil(t, written(t, c, cycle, struct{}{}).Next)
}

func TestOneWayTypesMayRearrangeCollections(t *testing.T) {
	t.Parallel()
	type item struct{ SKU, Coupon string }
	c, tea, gift := redistest.Mini(t).Client(t), item{SKU: "tea"}, item{"gift", "FREE"}
	requireWritten(t, c, []int{3, 0}, []int{0, 3})
	requireWritten(t, c, [2]string{"b", ""}, [2]string{"", "b"})
	requireWritten(t, c, []string{"a", "a", " "}, []string{"a"})
	requireWritten(t, c, []string{" "}, []string{""})
	requireWritten(t, c, []string{"admin"}, []string{"user", "admin"})
	requireWritten(t, c, []item{gift, tea}, []item{tea, gift})
	requireWritten(t, c, []item{gift, tea}, []item{tea})
	requireWritten(t, c, []*item{&tea, &tea, nil, &gift}, []*item{&tea, &tea})
	requireWritten(t, c, [][]item{{gift}, {}, {tea}}, [][]item{{tea}})
	requireWritten(t, c, nil, map[string]int{"a": 1})
	requireWritten(t, c, map[string]int{"A": 1, "a": 2, "b": 0}, map[string]int{"a": 3})
	requireWritten(t, c, map[string]item{"a": gift, "b": tea}, map[string]item{"a": tea})
	requireWritten(t, c, map[string]any{"a": 1, "password": "x"}, map[string]any{"a": 1.0, "password": nil})
	require.Equal(t, firstOnly{"a"}, roundTrip(t, c, inJSON(firstOnly{"a", "b"})).V)
}

func TestMapKeysWithMethods(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	require.Equal(t, map[shiftedKey]string{2: "a", 3: "b"}, roundTrip(t, c, inJSON(map[shiftedKey]string{1: "a", 2: "b"})).V)
	require.Len(t, roundTrip(t, c, inJSON(map[time.Time]any{time.Now(): 1})).V, 1)
	require.ErrorContains(t, refusal(t, c, inJSON(map[netip.Addr]any{netip.IPv6Loopback(): 1})), "concrete types")
}

func TestUnchangedFieldIsNeitherCheckedNorWritten(t *testing.T) {
	t.Parallel()
	type visit struct {
		UserID int64  `redis:"user_id"`
		Name   string `redis:"name"`
		Trail  trail  `redis:"trail,json"`
	}
	c := redistest.Mini(t).Client(t)
	store := newStore[visit](t, c, &indexed)
	rename := func(v *visit) error {
		v.Name = "suzuki"
		return nil
	}
	for name, write := range map[string]func(*session.Session[visit]) error{
		"Save":      func(s *session.Session[visit]) error { return errors.Join(rename(&s.Data), s.Save(ctx)) },
		"Rotate":    func(s *session.Session[visit]) error { return errors.Join(rename(&s.Data), s.Rotate(ctx)) },
		"Update":    func(s *session.Session[visit]) error { return s.Update(ctx, rename) },
		"UpdateAll": func(*session.Session[visit]) error { return store.UpdateAll(ctx, "42", rename) },
	} {
		for _, steps := range [][]string{{"a", "b"}, {"a", "b", "c"}} {
			sess := load(t, store, start(t, store, visit{UserID: 42, Trail: trail{steps}}).Token())
			require.NoError(t, write(sess), name)
			require.Equal(t, visit{42, "suzuki", trail{steps[1:]}}, load(t, store, sess.Token()).Data, name)
		}
	}

	sess := load(t, store, start(t, store, visit{Trail: trail{[]string{"a", "b"}}}).Token())
	stale := load(t, store, sess.Token())
	sess.Data.Trail.Steps[0] = "x"
	require.ErrorContains(t, sess.Save(ctx), "trail.Steps", "a change in place is checked")
	sess.Data.Trail.Steps = []string{"x", "y"}
	require.NoError(t, sess.Save(ctx))
	require.NoError(t, stale.Save(ctx))
	require.Equal(t, []string{"y"}, load(t, store, sess.Token()).Data.Trail.Steps, "the concurrent change survives")
}

func TestOneWayTypesThatComeBack(t *testing.T) {
	t.Parallel()
	c, now := redistest.Mini(t).Client(t), time.Now()
	require.Equal(t, apiAccount{Name: "tanaka"}, roundTrip(t, c, inJSON(apiAccount{Name: "tanaka"})).V)
	require.Equal(t, firstOnly{"a"}, roundTrip(t, c, inJSON(firstOnly{"a"})).V)
	require.Equal(t, withPrivate{Name: "tanaka"}, roundTrip(t, c, inJSON(withPrivate{Name: "tanaka", cache: "dropped"})).V)
	require.True(t, now.Equal(roundTrip(t, c, inJSON(stampedNote{Time: now})).V.Time))
	require.Empty(t, roundTrip(t, c, inJSON(rewritten[[]int]{nil, []int{}})).V.V)
	total := invoiceTotal{amount{1900}}
	require.Equal(t, total, roundTrip(t, c, inJSON(total)).V)
	inMap := map[string]apiPointer{"a": {"tanaka", 7}} // where encoding/json does not call the method
	require.Equal(t, inMap, roundTrip(t, c, inJSON(inMap)).V)

	seconds := rewritten[time.Time]{now, now.UTC().Format(time.RFC3339)}
	require.Equal(t, now.Unix(), roundTrip(t, c, inJSON(seconds)).V.V.Unix())
	for _, price := range []float64{1.0 / 3, 0.29, 19.999, -2.675} {
		for _, cents := range []float64{math.Round(price*100) / 100, math.Trunc(price*100) / 100} {
			require.Equal(t, cents, roundTrip(t, c, inJSON(rewritten[float64]{price, cents})).V.V)
		}
	}
}
