package session_test

import (
	"encoding/json"
	"fmt"
	"math"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
)

// The types in this file have a marshaling method and no unmarshaling method of their own.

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
		"slice type":          refusal(t, c, inJSON(firstOnly{"a", "b"})),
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
	c, now := redistest.Mini(t).Client(t), time.Now()
	roundTrip(t, c, inJSON(rewritten[string]{"confidential", "conf****"}))
	roundTrip(t, c, inJSON(rewritten[int]{1900, 19}))
	roundTrip(t, c, inJSON(rewritten[float64]{0.5, 50}))
	roundTrip(t, c, inJSON(rewritten[float64]{2, 1}))
	roundTrip(t, c, inJSON(rewritten[bool]{false, true}))
	roundTrip(t, c, inJSON(rewritten[map[string]int]{nil, map[string]int{"a": 1}}))
	roundTrip(t, c, inJSON(rewritten[netip.Addr]{netip.MustParseAddr("192.0.2.7"), "192.0.2.0"}))
	roundTrip(t, c, inJSON(rewritten[time.Time]{now, now.Add(time.Hour)}))
	roundTrip(t, c, inJSON(maskedText("confidential")))
	roundTrip(t, c, inJSON(map[shiftedKey]bool{1: true}))
	roundTrip(t, c, inJSON(withPrivate{Name: "tanaka", tenant: 7}))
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
