package main

import (
	"cmp"
	"database/sql"
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"net/netip"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/redispatterns/redispatterns/session"
)

var someTime = time.Date(2026, time.March, 7, 12, 34, 56, 789, time.FixedZone("JST", 9*60*60))

func sessionValues(t *testing.T) {
	asText(t, "", "田中", "a\r\n", "\xff")
	asText(t, int64(0), math.MinInt64)
	asText(t, 0.1, math.MaxFloat64, math.Inf(1))
	asText(t, []byte(nil), []byte{0, 255})
	asText(t, time.Time{}, someTime)
	asText(t, uuid.UUID{}, uuid.UUID{1})
	asText(t, netip.Addr{}, netip.MustParseAddr("fe80::1%eth0"))
	asText(t, nil, big.NewInt(-7))

	asJSON(t, "", "", "<田中>", "\xff")
	asJSON(t, "", time.Time{}, someTime)
	asJSON[any](t, "", nil, "a", 1, 1.5, []string{"a"}, map[string]any{"a": []any{true, nil}})
	asJSON(t, "", json.RawMessage(`{ "a": 1 }`), json.RawMessage(`null`))
	asJSON(t, "", sql.NullTime{}, sql.NullTime{Time: someTime, Valid: true})
	asJSON(t, "", url.URL{Scheme: "https", Host: "shop.test"}, url.URL{User: url.User("ann")})
	asJSON(t, "", map[int]struct{}{}, map[int]struct{}{7: {}})
	asJSON(t, "", shout(""), "ADMIN", "admin")
	asJSON(t, "", map[shout]bool{"A": true}, map[shout]bool{"a": true})
	asJSON(t, "", date{}, date{someTime})

	values := []account{
		{},
		{Email: "a@shop.test", Roles: []string{"a", "b"}, Price: 2, At: someTime.Truncate(time.Hour)},
		{Email: " C@shop.test", Roles: []string{"b", "a", "a"}, Total: 9, Price: 1.0 / 3, At: someTime, Admin: true, Bio: new("bio")},
		{Email: "a@shop.test", Meta: map[string]any{"Visits": 3, "name": "ann"}, cache: "private"},
	}
	asJSON(t, "", values...)
	profiles := make([]profile, len(values))
	for i, value := range values {
		profiles[i] = profile(value)
	}
	for name := range rewrites {
		rewrite = rewrites[name]
		asJSON(t, " that "+name, profiles...)
	}
}

// shout has MarshalText alone.
type shout string

func (s shout) MarshalText() ([]byte, error) { return []byte(strings.ToUpper(string(s))), nil }

// date has both methods, and drops the time of day.
type date struct{ day time.Time }

func (d date) MarshalText() ([]byte, error) { return []byte(d.day.Format(time.DateOnly)), nil }

func (d *date) UnmarshalText(text []byte) (err error) {
	d.day, err = time.Parse(time.DateOnly, string(text))
	return err
}

type account struct {
	Email string
	Roles []string
	Total int
	Price float64
	At    time.Time
	Admin bool
	Bio   *string
	Meta  map[string]any
	cache string
}

// profile has MarshalJSON alone, as types do that were written for an API. The method applies rewrite.
type profile account

type object = map[string]any

var (
	rewrite  func(profile, object)
	rewrites = map[string]func(profile, object){
		"changes nothing":  func(profile, object) {},
		"adds a key":       func(p profile, o object) { o["roleCount"] = len(p.Roles) },
		"shows its cache":  func(p profile, o object) { o["isCached"] = p.cache != "" },
		"lowercases":       func(p profile, o object) { o["Email"] = strings.ToLower(strings.TrimSpace(p.Email)) },
		"has a default":    func(p profile, o object) { o["Email"] = cmp.Or(p.Email, "nobody@shop.test") },
		"masks":            func(p profile, o object) { o["Email"] = "***" },
		"adds a prefix":    func(p profile, o object) { o["Email"] = "mailto:" + p.Email },
		"fills its total":  func(p profile, o object) { o["Total"] = len(p.Roles) + 1 },
		"rounds":           func(p profile, o object) { o["Price"] = math.Round(p.Price*100) / 100 },
		"drops seconds":    func(p profile, o object) { o["At"] = p.At.Truncate(time.Minute).UTC() },
		"sorts":            func(p profile, o object) { o["Roles"] = slices.Sorted(slices.Values(p.Roles)) },
		"drops duplicates": func(p profile, o object) { o["Roles"] = slices.Compact(slices.Clone(p.Roles)) },
		"adds an element":  func(p profile, o object) { o["Roles"] = append([]string{"user"}, p.Roles...) },
		"has no null":      func(p profile, o object) { o["Bio"] = cmp.Or(p.Bio, new("")) },
		"omits a field":    func(p profile, o object) { delete(o, "Admin") },
		"omits a time":     func(p profile, o object) { delete(o, "At") },
		"changes a type":   func(p profile, o object) { o["At"] = p.At.Unix() },
	}
)

func (p profile) MarshalJSON() ([]byte, error) {
	var fields object
	check(json.Unmarshal(must(json.Marshal(account(p))), &fields))
	rewrite(p, fields)
	return json.Marshal(fields)
}

func asText[V any](t *testing.T, values ...V) {
	type data struct {
		Value V      `redis:"value"`
		Note  string `redis:"note"`
	}
	for i, value := range values {
		storeAndLoad(t, fmt.Sprintf("session field %v, value %d", reflect.TypeFor[V](), i), data{Value: value})
	}
}

// asJSON tries each value in each position.
func asJSON[V any](t *testing.T, variant string, values ...V) {
	type data struct {
		Value   V            `redis:"value,json,omitempty" json:",omitzero"`
		Pointer *V           `redis:"pointer,json,omitempty" json:",omitzero"`
		Slice   []V          `redis:"slice,json,omitempty" json:",omitzero"`
		Map     map[string]V `redis:"map,json,omitempty" json:",omitzero"`
		Note    string       `redis:"note"`
	}
	for i, value := range values {
		for position, d := range map[string]data{
			"alone": {Value: value}, "pointer": {Pointer: &value}, "slice": {Slice: []V{value}}, "map": {Map: map[string]V{"k": value}},
		} {
			storeAndLoad(t, fmt.Sprintf("session json %v%s, value %d, %s", reflect.TypeFor[V](), variant, i, position), d)
		}
	}
}

// storeAndLoad starts a session with data, loads it, and saves a change of its field Note.
func storeAndLoad[T any](t *testing.T, scenario string, data T) {
	inVirtualTime(t, scenario, func(w *world) {
		defer ignoreRefusal()
		store := must(session.New[T](w.client(0), nil))
		started := must(store.Start(w.ctx, data))
		w.note("accepted")
		loaded := must(store.Load(w.ctx, started.Token()))
		w.note("loads as %s", toJSON(loaded.Data))
		reflect.ValueOf(&loaded.Data).Elem().FieldByName("Note").SetString("changed")
		check(loaded.Save(w.ctx))
		w.note("saves again")
	})
}
