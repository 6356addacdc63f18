package main

import (
	"context"
	"errors"
	"log"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/examples/internal/app"
	"github.com/redispatterns/redispatterns/ranking"
)

var players = []string{
	"sakura", "haruto", "yui", "ren", "aoi", "sota", "hina", "minato",
	"rin", "yuto", "mei", "kaito", "himari", "riku", "koharu", "daiki",
}

const (
	maxPlayers = 60
	member     = "player:" // precedes each name
)

// A board is a leaderboard with players who score by themselves.
type board struct {
	hub  *hub
	ties map[string]*ranking.Leaderboard // the same board with two rules for ties

	telling sync.Mutex

	mu      sync.Mutex
	chosen  string // the rule for ties
	stopped bool   // no new scores
	last    *row   // the last score
}

type row struct {
	Rank    int     `json:"rank"`
	Player  string  `json:"player"`
	Score   float64 `json:"score"`
	Delta   float64 `json:"delta,omitempty"`
	Climbed int     `json:"climbed,omitempty"`
}

func rowOf(e ranking.Entry) row {
	return row{Rank: e.Rank, Player: strings.TrimPrefix(e.Member, member), Score: e.Score}
}

func newBoard(client *redis.Client, h *hub) (*board, error) {
	b := &board{hub: h, ties: map[string]*ranking.Leaderboard{}, chosen: "ordinal"}
	for name, ties := range map[string]ranking.Ties{
		"ordinal": ranking.ByName, "competition": ranking.Competition,
	} {
		scores, err := ranking.New(client, "live", &ranking.Options{Ties: ties, TTL: time.Hour})
		if err != nil {
			return nil, err
		}
		b.ties[name] = scores
	}
	return b, nil
}

// now returns the board with the selected rule for ties.
func (b *board) now() *ranking.Leaderboard {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.ties[b.chosen]
}

// run adds scores while a page is open. It continues if Redis does not reply.
func (b *board) run(ctx context.Context) error {
	for err := b.begin(ctx); err != nil; err = b.begin(ctx) {
		if pause(ctx, time.Second) != nil {
			return nil
		}
		log.Print(err)
	}
	for b.hub.wait(ctx, time.Duration(500+rand.IntN(700))*time.Millisecond) == nil {
		b.mu.Lock()
		stopped := b.stopped
		b.mu.Unlock()
		if !stopped {
			if _, err := b.score(ctx, players[rand.IntN(len(players))], float64(10*(1+rand.IntN(10)))); ignore(ctx, err) != nil {
				log.Print(err)
			}
		}
	}
	return nil
}

// begin gives each player a score, and shows the board.
func (b *board) begin(ctx context.Context) error {
	for i, name := range players {
		if _, err := b.now().SetBest(ctx, member+name, float64(1000-50*(i/2))); err != nil {
			return err
		}
	}
	return b.tell(ctx)
}

// ignore returns err, unless ctx is done.
func ignore(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// score adds to a player's score, and shows the board.
func (b *board) score(ctx context.Context, player string, delta float64) (row, error) {
	scores := b.now()
	update, err := scores.Increment(ctx, member+player, delta)
	if err != nil {
		return row{}, err
	}
	last := rowOf(update.Entry)
	last.Delta, last.Climbed = delta, update.Climbed()
	b.mu.Lock()
	b.last = &last
	b.mu.Unlock()
	return last, b.tell(ctx)
}

func (b *board) tell(ctx context.Context) error {
	b.telling.Lock() // keeps events in the order of the reads
	defer b.telling.Unlock()
	b.mu.Lock()
	chosen, arrive, last := b.chosen, !b.stopped, b.last
	b.mu.Unlock()
	scores := b.ties[chosen]
	all, err := scores.Top(ctx, maxPlayers)
	if err != nil {
		return err
	}
	out := struct {
		Top     []row    `json:"top"`
		Players []string `json:"players"` // choices for the player
		Last    *row     `json:"last"`
		Ties    string   `json:"ties"`
		Arrive  bool     `json:"arrive"`
	}{Top: []row{}, Last: last, Ties: chosen, Arrive: arrive}
	for i, e := range all {
		r := rowOf(e)
		if i < 10 {
			out.Top = append(out.Top, r)
		}
		out.Players = append(out.Players, r.Player)
	}
	b.hub.state("ranking", out)
	return nil
}

func (b *board) around(ctx context.Context, player string) (any, error) {
	rows := []row{}
	const shown = 5 // also near the end of the board
	scores := b.now()
	entries, err := scores.Around(ctx, member+player, shown-1, shown-1)
	if err != nil && !errors.Is(err, ranking.ErrNotFound) {
		return nil, err
	}
	at := slices.IndexFunc(entries, func(e ranking.Entry) bool { return e.Member == member+player })
	first := max(0, min(at-shown/2, len(entries)-shown))
	for _, e := range entries[first:min(first+shown, len(entries))] {
		rows = append(rows, rowOf(e))
	}
	total, err := scores.Count(ctx)
	return map[string]any{"player": player, "rows": rows, "total": total}, err
}

func (b *board) routes(mux *http.ServeMux) {
	mux.HandleFunc("POST /api/ranking/score", func(w http.ResponseWriter, r *http.Request) {
		var in struct {
			Player string `json:"player"`
			Points int    `json:"points"`
		}
		if !app.Decode(w, r, &in) {
			return
		}
		if !isName(in.Player) {
			app.Fail(w, http.StatusBadRequest, "player: "+nameRule)
			return
		}
		if in.Points < -1000 || in.Points > 1000 {
			app.Fail(w, http.StatusBadRequest, "points must be from -1000 to 1000")
			return
		}
		_, err := b.now().Get(r.Context(), member+in.Player)
		if errors.Is(err, ranking.ErrNotFound) { // a new player
			var n int
			if n, err = b.now().Count(r.Context()); err == nil && n >= maxPlayers {
				app.Fail(w, http.StatusConflict, "the board is full")
				return
			}
		}
		var scored row
		if err == nil {
			scored, err = b.score(r.Context(), in.Player, float64(in.Points))
		}
		if err != nil {
			app.Unavailable(w, err)
			return
		}
		app.Reply(w, http.StatusOK, scored)
	})
	mux.HandleFunc("POST /api/ranking/arrive", func(w http.ResponseWriter, r *http.Request) {
		var in struct {
			On *bool `json:"on"`
		}
		if !app.Decode(w, r, &in) {
			return
		}
		if in.On == nil {
			app.Fail(w, http.StatusBadRequest, "on is missing")
			return
		}
		b.mu.Lock()
		b.stopped = !*in.On
		b.mu.Unlock()
		done(w, b.tell(r.Context()))
	})
	mux.HandleFunc("POST /api/ranking/ties", func(w http.ResponseWriter, r *http.Request) {
		var in struct {
			Ties string `json:"ties"`
		}
		if !app.Decode(w, r, &in) {
			return
		}
		if b.ties[in.Ties] == nil {
			app.Fail(w, http.StatusBadRequest, "ties must be ordinal or competition")
			return
		}
		b.mu.Lock()
		b.chosen = in.Ties
		b.mu.Unlock()
		done(w, b.tell(r.Context()))
	})
}
