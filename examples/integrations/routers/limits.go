package routers

import (
	"net/http"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/ratelimit"
	"github.com/redispatterns/redispatterns/session"
)

type middleware = func(http.Handler) http.Handler

// newLimits returns a limit for each IP address, and one for each user. The second belongs inside
// RequireUser, because a request without a user has no key.
func newLimits(rdb redispatterns.Client, sessions *session.Manager[User]) (perIP, perUser middleware, err error) {
	addresses, err := ratelimit.NewSlidingWindow(rdb, "address", ratelimit.PerMinute(20), nil)
	if err != nil {
		return nil, nil, err
	}
	users, err := ratelimit.NewSlidingWindow(rdb, "user", ratelimit.PerMinute(5), nil)
	if err != nil {
		return nil, nil, err
	}
	userKey := func(r *http.Request) (string, error) {
		sess, err := sessions.Get(r.Context())
		if err != nil {
			return "", err
		}
		return sess.Data.Name, nil
	}
	return addresses.Middleware(ratelimit.ClientIP(), nil), users.Middleware(userKey, nil), nil
}
