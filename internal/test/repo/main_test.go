// Package repo checks the repository itself: links and code in the documentation, godoc examples, the
// direction of imports, and the headers of scripts. Paths are relative to the repository's root.
package repo_test

// Each test changes to root itself. The test cache would not notice a change of directory in TestMain,
// and would then watch the wrong files.
const root = "../../.."

const module = "github.com/redispatterns/redispatterns"
