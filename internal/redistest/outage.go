package redistest

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// An Outage is a way in which Redis is unavailable for a while. The data survives each.
type Outage string

const (
	// Stall holds all traffic, as a busy or paused Redis does. Connections stay open and new ones are
	// accepted. Afterwards Redis executes the held requests, even those whose clients have given up.
	Stall Outage = "stall"
	// Disconnection closes all connections and refuses new ones.
	Disconnection Outage = "disconnection"
	// ReadOnly refuses writes, as a demoted primary does. A script runs until its first write.
	ReadOnly Outage = "READONLY"
	// Loading refuses all commands except handshakes and subscriptions, as a starting Redis does.
	Loading Outage = "LOADING"
)

// Outages lists each Outage.
var Outages = []Outage{Stall, Disconnection, ReadOnly, Loading}

// Begin begins an outage, which lasts until End. It ends an earlier one.
func (n *Network) Begin(o Outage) { n.begin(o) }

// End ends the outage, if there is one.
func (n *Network) End() { n.begin("") }

// Interrupt begins an outage that ends after d, and returns at once. The channel is closed when the
// outage has ended.
func (n *Network) Interrupt(o Outage, d time.Duration) <-chan struct{} {
	ended := n.begin(o)
	n.relays.Go(func() {
		select {
		case <-time.After(d):
		case <-ended:
		case <-n.closed:
		}
		n.mu.Lock()
		defer n.mu.Unlock()
		if n.ended == ended {
			n.end()
		}
	})
	return ended
}

func (n *Network) begin(o Outage) chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.end()
	n.outage, n.ended = o, make(chan struct{})
	if o != "" && !n.mayMiss {
		n.unfired[n.ended] = originInTest()
	}
	if o == Disconnection && len(n.conns) > 0 {
		n.fire()
		n.cutAll()
	}
	return n.ended
}

// MayMiss allows later outages to meet nothing: because they begin at random, because they race with a
// deadline in real time, or because the test shows that no request is sent.
func (n *Network) MayMiss() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.mayMiss = true
}

// fire records that the current outage has met a request or a connection. The caller holds n.mu.
func (n *Network) fire() { delete(n.unfired, n.ended) }

// end ends the outage. The caller holds n.mu.
func (n *Network) end() {
	if n.ended != nil {
		close(n.ended)
	}
	n.outage, n.ended = "", nil
}

func (n *Network) current() (o Outage, ended <-chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.outage, n.ended
}

const (
	readOnlyError = "READONLY You can't write against a read only replica."
	loadingError  = "LOADING Redis is loading the dataset in memory"
)

// writes lists the commands that ReadOnly refuses. It is a list because miniredis cannot be a replica.
var writes = strings.Fields(`append copy decr decrby del expire expireat flushall flushdb getdel getex getset hdel hincrby
	hincrbyfloat hmset hset hsetnx incr incrby incrbyfloat lpop lpush lrem ltrim mset persist pexpire pexpireat psetex rename
	renamenx restore rpop rpush sadd set setex setnx setrange spop srem unlink zadd zdiffstore zincrby zinterstore zpopmax zpopmin
	zrangestore zrem zremrangebylex zremrangebyrank zremrangebyscore zunionstore`)

// onReplica is a format that wraps a script, so that its writes fail as they do on a replica.
var onReplica = `
local server, refused = redis, false
local refusal, writes = {err = "` + readOnlyError + `"}, " ` + strings.Join(writes, " ") + ` "
local function isWrite(name) return string.find(writes, " " .. string.lower(name) .. " ", 1, true) end
local redis = setmetatable({
  call = function(name, ...)
    if isWrite(name) then refused = true; error(refusal.err) end
    return server.call(name, ...)
  end,
  pcall = function(name, ...)
    if isWrite(name) then return refusal end
    return server.pcall(name, ...)
  end,
}, {__index = server})
local ok, reply = pcall(function() %s
end)
if ok then return reply end
if refused then return refusal end
error(reply)`

// translate returns the request that the server gets for a command. To refuse a command, it lets the
// server reply with the error, which keeps the replies of a pipeline in order.
func (n *Network) translate(command packet) []byte {
	n.mu.Lock()
	defer n.mu.Unlock()
	name, args := command.args[0], command.args[1:]
	isEval := (name == "eval" || name == "evalsha") && len(args) > 0
	switch {
	case n.outage == Loading && !isHandshake(name) && name != "info" && name != "config":
		n.fire()
		return refusal(loadingError)
	case isEval && name == "eval":
		n.remember(args[0])
	case name == "script" && len(args) == 2 && strings.EqualFold(args[0], "load"):
		n.remember(args[1])
	}
	switch {
	case n.outage != ReadOnly:
	case slices.Contains(writes, name):
		n.fire()
		return refusal(readOnlyError)
	case isEval:
		source, known := args[0], true
		if name == "evalsha" {
			source, known = n.scripts[args[0]]
		}
		if !known { // the client has to send the source
			return noScriptRequest
		}
		n.fire()
		return encodeCommand(append([]string{"eval", fmt.Sprintf(onReplica, source)}, args[1:]...)...)
	}
	return command.raw
}

func (n *Network) remember(source string) {
	n.scripts[scriptSHA(source)] = source
}

func refusal(text string) []byte { return encodeCommand("eval", "return {err = ARGV[1]}", "0", text) }

func encodeCommand(args ...string) []byte {
	raw := fmt.Appendf(nil, "*%d\r\n", len(args))
	for _, arg := range args {
		raw = fmt.Appendf(raw, "$%d\r\n%s\r\n", len(arg), arg)
	}
	return raw
}

func isSubscription(name string) bool {
	return name == "subscribe" || name == "ssubscribe" || name == "psubscribe"
}
