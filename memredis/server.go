package memredis

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/alicebob/miniredis/v2"
	resp "github.com/alicebob/miniredis/v2/server"

	"github.com/redispatterns/redispatterns/internal/memconn"
)

// A server is a miniredis whose keys expire. It intercepts every command, also those of scripts, and
// tells its expiry which TTLs the command is about to use.
type server struct {
	mini     *miniredis.Miniredis
	commands *resp.Server
	clients  sync.Map // map from *resp.Peer to *clientState

	mu     sync.Mutex // held while a command runs, except a blocking one; taken before the lock of mini
	expiry expiry
	closed bool

	// observers is the number of clients that watch keys or are blocked. Such a client would notice that
	// expiry converts a TTL: its transaction would abort, or it would wake in the middle of a script. While
	// there is one, every command ages all keys instead, which is slow but leaves nothing to convert.
	observers int

	// untracked is true once a client has used another database or the TTL of a hash field. expiry tracks
	// only whole keys of database 0, so from then on every command ages all keys.
	untracked bool

	sweeper *time.Timer // timer that frees expired keys while no command arrives
	sweepAt time.Time   // when sweeper fires; zero if it is not running
}

// A clientState belongs to one connection, and is used only by the goroutine that serves it.
type clientState struct {
	dispatching bool     // whether intercept has passed a command on, and is about to see it again
	watching    bool     // whether the client is counted in server.observers
	inMulti     bool     // whether commands are queued until EXEC
	keys        []string // keys whose TTLs the current command or transaction uses
}

func newServer() *server {
	mini := miniredis.NewMiniRedis()
	s := &server{mini: mini, commands: memconn.Start(mini), expiry: newExpiry(mini)}
	s.commands.SetPreHook(s.intercept)
	return s
}

func (s *server) close() {
	s.mini.Close()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	if s.sweeper != nil {
		s.sweeper.Stop()
	}
}

// intercept is called by miniredis before each command. It reports whether it has run the command.
func (s *server) intercept(peer *resp.Peer, name string, args ...string) bool {
	client := s.clientOf(peer)
	if client == nil {
		s.beforeScriptCommand(name, args)
		return false
	}
	if client.dispatching {
		return false
	}
	dispatch := func() {
		client.dispatching = true
		s.commands.Dispatch(peer, append([]string{name}, args...))
		client.dispatching = false
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.expiry.advance()
	s.trackTransaction(client, name)
	s.untracked = s.untracked || isUntracked(name, args)
	blocks := mayBlock(name, args) && !client.inMulti
	if s.untracked || s.observers > 0 || blocks {
		s.expiry.ageAll()
	}
	if blocks {
		s.observers++
		s.mu.Unlock()
		dispatch()
		s.mu.Lock()
		s.observers--
		return true
	}
	client.keys = append(client.keys, ttlKeys(name, args)...)
	if !client.inMulti {
		s.expiry.open(client.keys)
		client.keys = nil
	}
	dispatch()
	s.expiry.settle()
	if !client.inMulti && (name == "EXEC" || name == "DISCARD" || name == "UNWATCH") {
		s.stopWatching(client)
	}
	s.scheduleSweep()
	return true
}

// trackTransaction notes that a client begins or ends a transaction.
func (s *server) trackTransaction(client *clientState, name string) {
	switch name {
	case "WATCH":
		s.startWatching(client)
	case "MULTI":
		client.inMulti = true
	case "EXEC", "DISCARD":
		client.inMulti = false
	}
}

func (s *server) startWatching(client *clientState) {
	if !client.watching {
		client.watching = true
		s.observers++
	}
}

func (s *server) stopWatching(client *clientState) {
	if client.watching {
		client.watching = false
		s.observers--
	}
}

// clientOf returns the state of a connection, or nil if peer stands for a script. miniredis makes a
// peer for each command of a script and gives it a context, which a new connection lacks.
func (s *server) clientOf(peer *resp.Peer) *clientState {
	if known, ok := s.clients.Load(peer); ok {
		return known.(*clientState)
	}
	if peer.Ctx != nil {
		return nil
	}
	client := new(clientState)
	s.clients.Store(peer, client)
	peer.OnDisconnect(func() {
		s.clients.Delete(peer)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.stopWatching(client)
	})
	return client
}

// beforeScriptCommand runs on the goroutine of a script, which holds s.mu and the lock of miniredis.
func (s *server) beforeScriptCommand(name string, args []string) {
	keys, untracked := ttlKeys(name, args), isUntracked(name, args)
	if len(keys) == 0 && !untracked {
		return
	}
	s.untracked = s.untracked || untracked
	if s.expiry.lag() != 0 {
		// Converting a TTL takes the lock of miniredis. The script stays atomic: s.mu keeps other commands
		// out, and no client is blocked, or there would be no lag.
		s.mini.Unlock()
		defer s.mini.Lock()
		if untracked {
			s.expiry.settle()
			s.expiry.ageAll()
		}
	}
	s.expiry.open(keys)
}

// sweepDelay lets one sweep free all keys that expire within a second. No client can see a key in the
// meantime, because each command deletes expired keys first.
const sweepDelay = time.Second

// scheduleSweep sets a timer for the next expiry. A ticker would make a long sleep in a synctest
// bubble slow.
func (s *server) scheduleSweep() {
	next, ok := s.expiry.deadlines.earliest()
	at := next.Add(sweepDelay)
	if !ok || s.closed || (!s.sweepAt.IsZero() && !at.Before(s.sweepAt)) {
		return
	}
	if s.sweeper != nil {
		s.sweeper.Stop()
	}
	s.sweepAt, s.sweeper = at, time.AfterFunc(time.Until(at), s.sweep)
}

func (s *server) sweep() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sweepAt = time.Time{}
	s.expiry.advance()
	s.scheduleSweep()
}

// ttlKeys returns the keys whose TTLs a command reads, sets or transfers.
func ttlKeys(name string, args []string) []string {
	switch name {
	case "SET", "SETEX", "PSETEX", "GETEX", "RESTORE", "EXPIRE", "PEXPIRE", "EXPIREAT", "PEXPIREAT",
		"TTL", "PTTL", "EXPIRETIME", "PEXPIRETIME":
		return args[:min(1, len(args))]
	case "RENAME", "RENAMENX", "COPY":
		return args[:min(2, len(args))]
	}
	return nil
}

// isUntracked reports whether a command uses another database or the TTL of a hash field.
func isUntracked(name string, args []string) bool {
	switch name {
	case "MOVE", "SWAPDB", "HEXPIRE", "HPEXPIRE", "HEXPIREAT", "HPEXPIREAT", "HSETEX", "HGETEX":
		return true
	case "SELECT":
		return !slices.Equal(args, []string{"0"})
	case "COPY":
		return len(args) > 2 && hasWord(args[2:], "DB")
	}
	return false
}

// mayBlock reports whether a command may wait for another client's write.
func mayBlock(name string, args []string) bool {
	switch name {
	case "BLPOP", "BRPOP", "BRPOPLPUSH", "BLMOVE", "BLMPOP", "BZPOPMIN", "BZPOPMAX", "BZMPOP":
		return true
	case "XREAD", "XREADGROUP":
		return hasWord(args, "BLOCK")
	}
	return false
}

func hasWord(args []string, word string) bool {
	return slices.ContainsFunc(args, func(arg string) bool { return strings.EqualFold(arg, word) })
}
