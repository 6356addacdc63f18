package routers

import (
	"net/http"

	"github.com/labstack/echo/v4"

	"github.com/redispatterns/redispatterns/ratelimit"
	"github.com/redispatterns/redispatterns/session"
)

func withEcho(limiter *ratelimit.Limiter, sessions *session.Manager[User]) http.Handler {
	e := echo.New()
	e.Use(echo.WrapMiddleware(sessions.Middleware))
	e.Use(echo.WrapMiddleware(limiter.Middleware(ratelimit.ClientIP(), nil)))
	e.POST("/login", func(c echo.Context) error {
		_, err := sessions.Start(c.Response(), c.Request(), User{Name: c.FormValue("name")})
		if err != nil {
			return echo.NewHTTPError(http.StatusServiceUnavailable, "try again later")
		}
		return c.NoContent(http.StatusOK)
	})
	e.GET("/me", func(c echo.Context) error {
		sess, err := sessions.Get(c.Request().Context())
		if err != nil {
			return echo.NewHTTPError(http.StatusServiceUnavailable, "try again later")
		}
		return c.String(http.StatusOK, sess.Data.Name)
	}, echo.WrapMiddleware(sessions.RequireUser))
	return e
}
