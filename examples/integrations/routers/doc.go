// Package routers shows sessions and rate limits with the routers chi, echo and gin.
package routers

// User is the data of a session. RequireUser needs a Store whose UserField is "name".
type User struct {
	Name string `redis:"name"`
}
