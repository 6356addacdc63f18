package main

import "github.com/redispatterns/redispatterns/ratelimit"

// These rows do not build with the last release. After the next one they move to their package's file.
func init() { unreleasedRows = algorithmRows("anchored", ratelimit.NewAnchoredWindow) }
