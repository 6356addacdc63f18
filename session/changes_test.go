package session_test

import (
	"math/big"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
)

type textField[V any] struct {
	V V `redis:"v"`
}

type jsonField[V any] struct {
	V V `redis:"v,json,omitempty"`
}

// nullAddr cannot read its own NULL, like uuid.NullUUID.
type nullAddr struct {
	Addr  netip.Addr
	Valid bool
}

func (n nullAddr) MarshalText() ([]byte, error) {
	if !n.Valid {
		return []byte("null"), nil
	}
	return n.Addr.MarshalText()
}

func (n *nullAddr) UnmarshalText(text []byte) error {
	n.Valid = true
	return n.Addr.UnmarshalText(text)
}

// annotated has the marshaling methods of time.Time, which ignore its other fields.
type annotated struct {
	time.Time
	Note    string
	private int
}

// forgetful decodes into a copy.
type forgetful struct{ text string }

func (f forgetful) MarshalText() ([]byte, error) { return []byte(f.text), nil }
func (forgetful) UnmarshalText([]byte) error     { return nil }

// commaList turns nil into one empty string.
type commaList []string

func (l commaList) MarshalText() ([]byte, error) { return []byte(strings.Join(l, ",")), nil }

func (l *commaList) UnmarshalText(text []byte) error {
	*l = strings.Split(string(text), ",")
	return nil
}

// cached has a method of its own with the text of the embedded type, and so drops Label on purpose.
type cached struct {
	time.Time
	Label string
}

func (c cached) MarshalText() ([]byte, error) { return c.Time.MarshalText() }

// byPointer is like cached, with a pointer receiver and an embedded type that is not exported.
type byPointer struct {
	commaList
	Label string
}

func (p *byPointer) MarshalText() ([]byte, error) { return p.commaList.MarshalText() }

// accessToken has the shape of an oauth2.Token.
type accessToken struct {
	Access string    `json:"access_token"`
	Expiry time.Time `json:"expiry,omitempty"`
	raw    any
}

type node struct {
	Next  *node
	Cache int `json:"-"`
}

func roundTrip[T any](t *testing.T, c *redis.Client, data T) T {
	t.Helper()
	store := newStore[T](t, c, nil)
	return load(t, store, start(t, store, data).Token()).Data
}

func refusal[T any](t *testing.T, c *redis.Client, data T) error {
	t.Helper()
	return second(newStore[T](t, c, nil).Start(ctx, data))
}

func TestValuesThatSurvive(t *testing.T) {
	t.Parallel()
	c, now, ip := redistest.Mini(t).Client(t), time.Now(), net.IP{192, 0, 2, 1}
	require.Zero(t, roundTrip(t, c, textField[nullAddr]{}))
	require.True(t, ip.Equal(roundTrip(t, c, textField[net.IP]{ip}).V))
	require.True(t, now.Equal(roundTrip(t, c, textField[annotated]{annotated{Time: now}}).V.Time))
	require.True(t, now.Equal(roundTrip(t, c, jsonField[[]*time.Time]{[]*time.Time{nil, &now}}).V[1].UTC()))
	require.Equal(t, "1/3", roundTrip(t, c, textField[*big.Rat]{big.NewRat(2, 6)}).V.String())
	require.Equal(t, node{Next: &node{}}, roundTrip(t, c, jsonField[node]{node{&node{}, 1}}).V)
	claims := map[string]any{"a": 1.0, "b": []any{"<", nil, false}, "c": nil}
	require.Equal(t, claims, roundTrip(t, c, jsonField[map[string]any]{claims}).V)

	store := newStore[textField[nullAddr]](t, c, nil)
	sess := start(t, store, textField[nullAddr]{nullAddr{netip.IPv6Loopback(), true}})
	require.Equal(t, sess.Data, load(t, store, sess.Token()).Data)
	sess.Data.V = nullAddr{}
	require.NoError(t, sess.Save(ctx))
	require.Zero(t, load(t, store, sess.Token()).Data)
}

func TestOwnMethodsAreTrusted(t *testing.T) {
	t.Parallel()
	c, now := redistest.Mini(t).Client(t), time.Now().UTC()
	require.Equal(t, commaList{""}, roundTrip(t, c, textField[commaList]{}).V)
	require.Equal(t, commaList{"a", "b"}, roundTrip(t, c, textField[commaList]{commaList{"a,b"}}).V)
	require.Equal(t, cached{Time: now}, roundTrip(t, c, textField[cached]{cached{now, "today"}}).V)
	require.Equal(t, byPointer{commaList: commaList{"a"}}, roundTrip(t, c, textField[byPointer]{byPointer{commaList{"a"}, "one"}}).V)
	require.ErrorContains(t, refusal(t, c, jsonField[cached]{cached{now, "today"}}), "cached.Label", "its MarshalJSON is promoted")
}

func TestJSONIgnoresUnexportedFieldsBesideExportedOnes(t *testing.T) {
	t.Parallel()
	c, now := redistest.Mini(t).Client(t), time.Now().UTC()
	token := &accessToken{"abc", now, map[string]any{"scope": "email"}}
	require.Equal(t, &accessToken{Access: "abc", Expiry: now}, roundTrip(t, c, jsonField[*accessToken]{token}).V)
	byProvider := jsonField[map[string]accessToken]{map[string]accessToken{"github": *token}}
	require.Equal(t, "abc", roundTrip(t, c, byProvider).V["github"].Access)
}

func TestValuesThatWouldBeLost(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	cycle := &node{}
	cycle.Next = cycle
	type hidden struct{ at time.Time }
	for want, err := range map[string]error{
		"annotated.Note; give the type its own": refusal(t, c, textField[annotated]{annotated{Note: "confidential"}}),
		"annotated.private":                     refusal(t, c, textField[*annotated]{&annotated{private: 1}}),
		"would lose session_test.forgetful":     refusal(t, c, textField[forgetful]{forgetful{"confidential"}}),
		"or a nil pointer":                      refusal(t, c, textField[*nullAddr]{&nullAddr{}}),
		"annotated[].Note":                      refusal(t, c, jsonField[[]annotated]{[]annotated{{Note: "confidential"}}}),
		".n; use exported fields":               refusal(t, c, jsonField[struct{ n int }]{struct{ n int }{1}}),
		"hidden.at; use exported fields":        refusal(t, c, jsonField[hidden]{hidden{time.Now()}}),
		"forgetful[]":                           refusal(t, c, jsonField[map[int]forgetful]{map[int]forgetful{1: {"confidential"}}}),
		"concrete types":                        refusal(t, c, jsonField[map[string]any]{map[string]any{"confidential": 1}}),
		"valid UTF-8":                           refusal(t, c, jsonField[map[string]int]{map[string]int{"\xff": 0}}),
		"without cycles":                        refusal(t, c, jsonField[*node]{cycle}),
		"too large":                             refusal(t, c, jsonField[[]int]{make([]int, 10_000)}),
	} {
		require.ErrorContains(t, err, want, want)
		require.NotContains(t, err.Error(), "confidential")
	}
	require.Zero(t, c.DBSize(ctx).Val())

	sess := start(t, newStore[textField[annotated]](t, c, nil), textField[annotated]{})
	sess.Data.V.Note = "the text stays the same"
	require.ErrorContains(t, sess.Save(ctx), "annotated.Note")
}

func TestChangeInsideJSON(t *testing.T) {
	t.Parallel()
	type grants = map[string][]string
	c := redistest.Mini(t).Client(t)
	store := newStore[jsonField[grants]](t, c, nil)
	sess := start(t, store, jsonField[grants]{grants{"blog": {"read"}}})
	unchanged := load(t, store, sess.Token())
	sess.Data.V["blog"][0] = "write"
	require.NoError(t, sess.Save(ctx))
	require.NoError(t, unchanged.Save(ctx))
	require.Equal(t, `{"blog":["write"]}`, c.HGet(ctx, "session:"+sess.ID, "v").Val())
}

// Another program may write the same value differently.
func TestSaveWritesOnlyChanges(t *testing.T) {
	t.Parallel()
	type preferences struct {
		Theme *string   `redis:"theme"`
		Lang  string    `redis:"lang,omitempty"`
		Beta  bool      `redis:"beta"`
		Cart  []byte    `redis:"cart"`
		Since time.Time `redis:"since"`
	}
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c := s.Client(t)
		store := newStore[preferences](t, c, nil)
		dark := "dark"
		sess := start(t, store, preferences{Theme: &dark, Lang: "ja", Cart: []byte("a")})
		key := "session:" + sess.ID
		require.NoError(t, c.HSet(ctx, key, "beta", "true", "unknown", "kept").Err())
		require.NoError(t, c.HDel(ctx, key, "since").Err())
		sess = load(t, store, sess.Token())
		require.True(t, sess.Data.Beta)
		want := c.HGetAll(ctx, key).Val()
		require.NoError(t, sess.Save(ctx))
		require.Equal(t, want, c.HGetAll(ctx, key).Val(), "nothing has changed")

		*sess.Data.Theme, sess.Data.Cart[0], sess.Data.Lang = "light", 'b', ""
		require.NoError(t, sess.Save(ctx))
		sess.Data.Theme = nil
		require.NoError(t, sess.Save(ctx), "a session can be saved again")
		got := c.HGetAll(ctx, key).Val()
		want["cart"], want["_v"] = "b", got["_v"]
		delete(want, "lang")
		delete(want, "theme")
		require.Equal(t, want, got)
	})
}

// The struct gets a new field while users are logged in. Saving another field does not write it.
func TestNewField(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	old := start(t, newStore[user](t, c, nil), tanaka)
	store := newStore[customer](t, c, nil)
	sess := load(t, store, old.Token())
	sess.Data.Name = "suzuki"
	require.NoError(t, sess.Save(ctx))
	require.Equal(t, customer{Name: "suzuki"}, load(t, store, old.Token()).Data)
	require.False(t, c.HExists(ctx, "session:"+old.ID, "plan").Val())
}
