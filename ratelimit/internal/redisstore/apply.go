package redisstore

import "github.com/redispatterns/redispatterns/ratelimit/internal/meter"

// This file is the Go side of lua/include/apply.lua.

// effectOf returns the effect of a request. The argument counting is the script's effect when it counts events.
func effectOf(req meter.Request, counting effect) effect {
	switch {
	case req.Purpose == meter.Peeking:
		return reads
	case req.MaxWait > 0 && counting == atMostOnce:
		return reserves
	}
	return counting
}

// appendRequest appends the request as apply.lua reads it.
func appendRequest(args []any, req meter.Request) []any {
	switch req.Purpose {
	case meter.Allowing:
		return append(args, req.N)
	case meter.Peeking:
		return append(args, req.N, -1, req.NotBefore) // No wait is as short as -1, so nothing is counted.
	}
	return append(args, req.N, req.MaxWait.Microseconds(), req.NotBefore)
}

// appendCorrection appends the correction as apply.lua reads it.
func appendCorrection(args []any, c meter.Correction) []any {
	args = append(args, c.To-c.Cost, 0, 0, c.Record.At, c.Cost)
	if c.Canceled {
		for _, state := range c.Record.States {
			args = append(args, state)
		}
	}
	return args
}

// A reply of apply.lua has a header, and a report for each rule.
const (
	headerSize = 3
	reportSize = 4
)

// decision parses a reply of apply.lua. The reports describe each rule at the time d.Record.At.
func (r reply) decision(rules int) (d meter.Decision, reports []int64, err error) {
	if err := r.check(headerSize + rules*reportSize); err != nil {
		return meter.Decision{}, nil, err
	}
	now, wait := r.numbers[0], r.numbers[1]
	d = meter.Decision{Wait: meter.Micros(wait), Counted: r.numbers[2] == 1, Record: meter.Record{At: now}}
	if d.Counted {
		d.Record = meter.Record{At: now + wait, States: r.states}
	}
	return d, r.numbers[headerSize:], nil
}
