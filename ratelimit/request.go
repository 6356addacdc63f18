package ratelimit

import (
	"slices"
	"time"
)

// A request asks for n events of a key. They are counted if they are allowed within maxWait. Events
// that are counted for a later time are a reservation.
type request struct {
	key     string
	limits  []Limit // for each rule
	n       int
	purpose purpose

	maxWait   time.Duration
	notBefore int64 // by the clock of Redis, in microseconds; keeps a waiter behind earlier ones
	nearOnly  bool  // the waiter may not reserve far ahead
	rough     bool  // a denial need not search the reserved windows for its RetryAfter
}

// A purpose tells why events are requested.
type purpose uint8

const (
	allowing purpose = iota // only these denials are cached or start a block
	peeking                 // counts nothing
	waiting
)

// asPeek returns a request that finds out what req would get.
func (req request) asPeek() request {
	req.purpose, req.maxWait = peeking, 0
	return req
}

// isTooLarge reports whether the events cost more than a limit, so that no waiting helps.
func (req request) isTooLarge() bool {
	return slices.ContainsFunc(req.limits, func(l Limit) bool { return req.n > l.size() })
}

// orPeek returns req, or, if that is too large, a request that finds out how the key stands.
func (req request) orPeek() request {
	if req.isTooLarge() {
		req.n = 1
		return req.asPeek()
	}
	return req
}

// effect returns the effect of a script that has the given one when it counts.
func (req request) effect(counting effect) effect {
	switch {
	case req.purpose == peeking:
		return reads
	case req.maxWait > 0 && counting == atMostOnce:
		return reserves
	}
	return counting
}

// appendArgs appends the request as apply.lua reads it.
func (req request) appendArgs(args []any) []any {
	switch req.purpose {
	case allowing:
		return append(args, req.n)
	case peeking:
		return append(args, req.n, -1, req.notBefore)
	}
	return append(args, req.n, req.maxWait.Microseconds(), req.notBefore)
}

// A correction replaces the cost of an event that was counted.
type correction struct {
	*event
	to       int
	canceled bool // the event is a reservation whose time has not come
}

// appendArgs appends the correction as apply.lua reads it.
func (c correction) appendArgs(args []any) []any {
	args = append(args, c.to-c.cost, 0, 0, c.record.at, c.cost)
	if c.canceled {
		for _, state := range c.record.states {
			args = append(args, state)
		}
	}
	return args
}

// A decision tells how long the events of a request have to wait, and how the key stands.
type decision struct {
	wait       time.Duration
	counted    bool
	RuleResult              // of the rule with the least Remaining
	rules      []RuleResult // of NewRules
	record     record       // of events that were counted
}

// A reply of apply.lua has a header, and a report for each rule.
const (
	headerSize = 3
	reportSize = 4
)

// decision reads a reply of apply.lua. Its reports describe the key at the time d.record.at.
func (r reply) decision(rules int) (d decision, reports []int64, err error) {
	if err := r.check(headerSize + rules*reportSize); err != nil {
		return decision{}, nil, err
	}
	now, wait := r.numbers[0], r.numbers[1]
	d = decision{wait: micros(wait), counted: r.numbers[2] == 1, record: record{at: now}}
	if d.counted {
		d.record = record{at: now + wait, states: r.states}
	}
	return d, r.numbers[headerSize:], nil
}
