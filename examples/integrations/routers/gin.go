package routers

import (
	"net/http"

	"github.com/gin-gonic/gin"

	"github.com/redispatterns/redispatterns/session"
)

// wrap makes a middleware of net/http usable in gin.
func wrap(middleware func(http.Handler) http.Handler) gin.HandlerFunc {
	return func(c *gin.Context) {
		passed := false
		next := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			passed = true
			c.Request = r
			c.Next()
		})
		middleware(next).ServeHTTP(c.Writer, c.Request)
		if !passed {
			c.Abort()
		}
	}
}

func withGin(sessions *session.Manager[User], perIP, perUser middleware) http.Handler {
	r := gin.New()
	r.Use(wrap(perIP), wrap(sessions.Middleware))
	api := r.Group("/api", wrap(sessions.RequireUser), wrap(perUser))
	r.POST("/login", func(c *gin.Context) {
		if _, err := sessions.Start(c.Writer, c.Request, User{Name: c.PostForm("name")}); err != nil {
			c.String(http.StatusServiceUnavailable, "try again later")
		}
	})
	api.GET("/me", func(c *gin.Context) {
		sess, err := sessions.Get(c.Request.Context())
		if err != nil {
			c.String(http.StatusServiceUnavailable, "try again later")
			return
		}
		c.String(http.StatusOK, sess.Data.Name)
	})
	return r
}
