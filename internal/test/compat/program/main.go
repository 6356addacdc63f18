// Program is a user of an earlier release: it compiles against that release and against the working
// tree. Each run is one step, which reads every kind of data that the steps before have left,
// continues it, and prints what it saw. The output has no times and no random values, so it is the
// same whichever version runs a step.
//
// The files named *_03.go and *_04.go use what releases 0.3 and 0.4 added. The build tags release02 and
// release03 leave out what those releases cannot compile. The other files must not use a name that is
// newer than 0.2.
package main

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"
)

// patient is a timeout that a busy machine does not reach.
const patient = time.Minute

var (
	addr    = flag.String("addr", "", "address of Redis")
	cluster = flag.Bool("cluster", false, "Redis is a cluster")
	acl     = flag.Bool("acl", false, "log in as the user of each package, whose password is its name")
	dir     = flag.String("dir", "", "folder for what steps pass on, such as tokens")
	step    = flag.Int("step", 0, "number of this step, from 0")
	rivals  = flag.Int("rivals", 0, "instead of a step, contend for a lock among this many processes")

	ctx = context.Background()

	// additions has the parts of a step that need a newer release than 0.2, by the user that runs them.
	additions = map[string][]func(redis.UniversalClient){}
)

func main() {
	flag.Parse()
	if *rivals > 0 {
		contend(connect("locks"))
		return
	}
	sessions(connect("sessions"))
	limits(connect("limits"))
	boards(connect("boards"))
	locks(connect("locks"))
	for _, user := range slices.Sorted(maps.Keys(additions)) {
		client := connect(user)
		for _, add := range additions[user] {
			add(client)
		}
	}
}

func connect(user string) redis.UniversalClient {
	opts := &redis.UniversalOptions{Addrs: []string{*addr}, IsClusterMode: *cluster, ReadTimeout: patient, DisableIdentity: true}
	if *acl {
		opts.Username, opts.Password = user, user
	}
	return redis.NewUniversalClient(opts)
}

// say prints an observation.
func say(values ...any) { fmt.Println(append([]any{"step", *step}, values...)...) }

// keep passes a value on to later steps.
func keep(name, value string) { check(os.WriteFile(filepath.Join(*dir, name), []byte(value), 0o600)) }

// kept returns a value that an earlier step has passed on.
func kept(name string) string { return string(must(os.ReadFile(filepath.Join(*dir, name)))) }

// own returns a name for this step alone.
func own(name string) string { return fmt.Sprint(name, *step) }

// previous returns what own returned in the step before.
func previous(name string) string { return fmt.Sprint(name, *step-1) }

// await waits for work in the background.
func await(what string, done func() bool) {
	for deadline := time.Now().Add(patient / 2); !done(); time.Sleep(2 * time.Millisecond) {
		if time.Now().After(deadline) {
			panic("still waiting for " + what)
		}
	}
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
