package main

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http/httptest"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/ranking"
	"github.com/redispatterns/redispatterns/ratelimit"
	"github.com/redispatterns/redispatterns/session"
)

// An operation prepares its data, calls world.strike, and then makes the call whose error it returns.
type operation struct {
	name   string
	run    func(*world) error
	waits  bool     // whether it needs virtual time
	others []string // keys of world.others
}

// callsTable runs each operation under each set of faults. Its facts are what the error matches, the
// values returned, and the events that observers see.
func callsTable(t *testing.T) {
	for _, op := range operations() {
		sets := faultSets()
		for _, other := range op.others {
			sets = append(sets, []string{other})
		}
		for _, set := range sets {
			inVirtualTime(t, op.name+" ["+strings.Join(set, ", ")+"]", func(w *world) {
				w.strike = func() {
					redistest.Sleep(0) // The preparation may still have requests in flight.
					w.inject(set)
				}
				w.noteError(op.run(w))
				redistest.Sleep(leaseTTL + time.Second) // A loss may be reported only when the lease expires.
				w.noteEvents()
			})
		}
	}
}

var sentinels = map[string]error{
	"context.Canceled": context.Canceled, "context.DeadlineExceeded": context.DeadlineExceeded,
	"redis.ErrClosed": redis.ErrClosed, "io.EOF": io.EOF, "ECONNREFUSED": syscall.ECONNREFUSED, "errWork": errWork,

	"session.ErrNotFound": session.ErrNotFound, "session.ErrConflict": session.ErrConflict,
	"session.ErrTooLarge": session.ErrTooLarge, "session.ErrNoReply": session.ErrNoReply,

	"ratelimit.ErrLimited": ratelimit.ErrLimited, "ratelimit.ErrUnavailable": ratelimit.ErrUnavailable,
	"ratelimit.ErrNoReply": ratelimit.ErrNoReply,

	"ranking.ErrNotFound": ranking.ErrNotFound, "ranking.ErrInvalidScore": ranking.ErrInvalidScore,
	"ranking.ErrWindowClosed": ranking.ErrWindowClosed, "ranking.ErrNoReply": ranking.ErrNoReply,
	"ranking.ErrMismatch": ranking.ErrMismatch,

	"lock.ErrNotAcquired": lock.ErrNotAcquired, "lock.ErrLost": lock.ErrLost,
	"lock.ErrDeadlock": lock.ErrDeadlock, "lock.ErrClosed": lock.ErrClosed,
	//lint:ignore SA1019 Programs of earlier releases match these.
	"lock.ErrNoQuorum": lock.ErrNoQuorum, "lock.ErrUnknown": lock.ErrUnknown, "lock.ErrUnsupported": lock.ErrUnsupported,
}

// noteError adds a fact for each sentinel and type that err matches.
func (w *world) noteError(err error) {
	matches := map[string]bool{
		"no error": err == nil, "an error": err != nil, "redis.IsReadOnlyError": redis.IsReadOnlyError(err),
		"redis.Error": errors.As(err, new(redis.Error)), "net.Error": errors.As(err, new(net.Error)),
		"*net.OpError": errors.As(err, new(*net.OpError)),
	}
	for name, sentinel := range sentinels {
		matches[name] = errors.Is(err, sentinel)
	}
	var names []string
	for name, ok := range matches {
		if ok {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	for _, name := range names {
		w.note("%s", name)
	}
}

// arguments are the values that methodsOf passes. A parameter gets the first one that fits its type.
type arguments struct {
	values []any
	texts  map[string]string // the string for each method that needs another one than "ann"
}

var (
	errorType = reflect.TypeFor[error]()
	// Sessions, leases and a lock's status contain random IDs.
	hasRandomValues = regexp.MustCompile(`\b(session|lock)\.`)
)

// methodsOf returns an operation for each method of T that can fail, so that none is forgotten.
func methodsOf[T any](name string, others []string, prepare func(*world) (T, arguments)) (ops []operation) {
	for method := range reflect.TypeFor[T]().Methods() {
		results := slices.Collect(method.Type.Outs())
		if len(results) == 0 || (results[len(results)-1] != errorType && !results[0].CanSeq2()) || results[0].Kind() == reflect.String {
			continue
		}
		ops = append(ops, operation{name: name + "." + method.Name, others: others, waits: method.Name == "Watch", run: func(w *world) error {
			receiver, args := prepare(w)
			in := []reflect.Value{reflect.ValueOf(receiver)}
			for _, parameter := range slices.Collect(method.Type.Ins())[1:] {
				in = append(in, args.pick(w, method.Name, parameter))
			}
			w.strike()
			if method.Type.IsVariadic() {
				return w.noteValues(method.Func.CallSlice(in))
			}
			return w.noteValues(method.Func.Call(in))
		}})
	}
	return ops
}

// noteValues adds the results of a call as facts, and returns its error. It drains an iterator.
func (w *world) noteValues(values []reflect.Value) (err error) {
	if values[0].Kind() == reflect.Func {
		for value, failure := range values[0].Seq2() {
			if err = w.noteValues([]reflect.Value{value, failure}); err != nil {
				break
			}
		}
		return err
	}
	last := len(values) - 1
	for _, value := range values[:last] {
		if !hasRandomValues.MatchString(value.Type().String()) {
			w.note("returns %s", toJSON(value.Interface()))
		}
	}
	err, _ = values[last].Interface().(error)
	return err
}

func (a arguments) pick(w *world, method string, parameter reflect.Type) reflect.Value {
	text, ok := a.texts[method]
	if !ok {
		text = "ann"
	}
	defaults := []any{w.ctx, text, 1, int64(1), 1.0, 20 * time.Second, map[string]float64{"ann": 1}, httptest.NewRecorder()}
	for _, value := range slices.Concat(a.values, defaults) {
		if v := reflect.ValueOf(value); v.Type().AssignableTo(parameter) {
			return v
		}
	}
	switch parameter.Kind() {
	case reflect.Slice:
		return reflect.Append(reflect.Zero(parameter), a.pick(w, method, parameter.Elem()))
	case reflect.Func:
		return reflect.MakeFunc(parameter, func([]reflect.Value) (zeros []reflect.Value) {
			for result := range parameter.Outs() {
				zeros = append(zeros, reflect.Zero(result))
			}
			return zeros
		})
	}
	return reflect.Zero(parameter)
}
