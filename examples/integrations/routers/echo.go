package routers

import (
	"net/http"

	"github.com/labstack/echo/v4"

	"github.com/redispatterns/redispatterns/session"
)

func withEcho(sessions *session.Manager[User], perIP, perUser middleware) http.Handler {
	e := echo.New()
	e.Use(echo.WrapMiddleware(perIP), echo.WrapMiddleware(sessions.Middleware))
	api := e.Group("/api", echo.WrapMiddleware(sessions.RequireUser), echo.WrapMiddleware(perUser))
	e.POST("/login", func(c echo.Context) error {
		_, err := sessions.Start(c.Response(), c.Request(), User{Name: c.FormValue("name")})
		if err != nil {
			return echo.NewHTTPError(http.StatusServiceUnavailable, "try again later")
		}
		return c.NoContent(http.StatusOK)
	})
	api.GET("/me", func(c echo.Context) error {
		sess, err := sessions.Get(c.Request().Context())
		if err != nil {
			return echo.NewHTTPError(http.StatusServiceUnavailable, "try again later")
		}
		return c.String(http.StatusOK, sess.Data.Name)
	})
	return e
}
