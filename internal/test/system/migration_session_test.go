package system_test

import (
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/format/sessionfmt"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/session"
)

// Each operation runs while the slot of all its keys migrates. A script cannot use a key that it has
// deleted then, so the setup includes an index of expired entries and an existing revocation record.
func TestSessionsWhileTheSlotMoves(t *testing.T) {
	redistest.Slow(t)
	t.Parallel()
	cluster := redistest.OwnCluster(t, 3, time.Minute)
	c := cluster.Client(t)
	for _, placement := range redistest.Placements {
		t.Run(string(placement), func(t *testing.T) {
			prefix, must := "{"+redistest.ID()+"}:", redistest.Must[*session.Session[user]](t)
			store, err := session.New[user](c, &session.Options{
				Prefix: prefix, UserField: "user_id", MaxPerUser: 2, Grace: time.Hour, Timeout: time.Minute,
			})
			require.NoError(t, err)
			login := func(name string) *session.Session[user] { return must(store.Start(ctx, user{Name: name})) }
			due := func(sess *session.Session[user]) *session.Session[user] {
				require.NoError(t, c.PExpire(ctx, prefix+sess.ID, 10*time.Minute).Err())
				return sess
			}
			count := func(u *user) error { u.Count++; return nil }

			renewed, written, guest, loggedOut := due(login("reader")), login("writer"), login(""), login("leaver")
			displaced, second := login("crowd"), login("crowd")
			spared, other := login("changer"), login("changer")
			missed, stillMissed := due(login("evicted")), due(login("evicted"))
			require.NoError(t, c.Del(ctx, sessionfmt.IndexKey(prefix, "evicted")).Err())
			require.NoError(t, store.EndAll(ctx, "evicted"))
			require.NoError(t, c.ZAdd(ctx, sessionfmt.IndexKey(prefix, "returner"), redis.Z{Score: 1, Member: "expired"}).Err())

			finish := cluster.HoldMigration(t, prefix, placement)
			must(store.Peek(ctx, renewed.Token()))
			must(store.ByID(ctx, renewed.ID))
			require.NoError(t, renewed.Reload(ctx))
			require.Greater(t, time.Until(must(store.Load(ctx, renewed.Token())).ExpiresAt), 20*time.Minute)
			written.Data.Count++
			require.NoError(t, written.Save(ctx))
			require.NoError(t, written.Update(ctx, count))
			require.NoError(t, written.Rotate(ctx))
			require.NoError(t, store.UpdateAll(ctx, "writer", count))
			guest.Data.Name = "member"
			require.NoError(t, guest.Rotate(ctx))
			returner, third := login("returner"), must(store.Remember(ctx, user{Name: "crowd"}, time.Hour))
			require.Len(t, redistest.Must[[]*session.Session[user]](t)(store.List(ctx, "crowd")), 2)
			require.NoError(t, loggedOut.End(ctx))
			require.NoError(t, store.EndAll(ctx, "changer", spared.ID))
			require.NoError(t, store.EndAll(ctx, "evicted"))
			_, err = store.Load(ctx, missed.Token())
			require.ErrorIs(t, err, session.ErrNotFound)
			var want, got []string
			for _, sess := range []*session.Session[user]{renewed, written, guest, second, third, returner, spared, stillMissed} {
				want = append(want, sess.ID)
			}
			for sess, err := range store.All(ctx) {
				require.NoError(t, err)
				got = append(got, sess.ID)
			}
			require.ElementsMatch(t, want, got)
			finish()

			for _, sess := range []*session.Session[user]{renewed, written, guest, second, third, returner, due(spared)} {
				must(store.Load(ctx, sess.Token()))
			}
			require.EqualValues(t, 3, must(store.ByID(ctx, written.ID)).Data.Count)
			for _, sess := range []*session.Session[user]{loggedOut, displaced, other, stillMissed} {
				_, err := store.Load(ctx, sess.Token())
				require.ErrorIs(t, err, session.ErrNotFound, sess.Data.Name)
			}
		})
	}
}
