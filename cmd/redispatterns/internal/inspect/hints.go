package inspect

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redispatterns/redispatterns/internal/rediscall"
)

// A hint tells the operator where else to look. It has a fixed budget, because scripts repeat a command for
// thousands of names, and because a server that the command itself does not need may hang.

// maxHintCommands is how many commands one hint may send. A page of a scan takes two.
const maxHintCommands = 100

// HintTime is how long one hint may wait for Redis in total. Only tests change it.
var HintTime = time.Second

// ErrCutShort is wrapped by the error of a search that has used up the budget of a hint. What it has found
// until then is valid.
var ErrCutShort = errors.New("cut short")

var errTooManyCommands = fmt.Errorf("%w at its limit of %d commands", ErrCutShort, maxHintCommands)

// A hintBudget is what one hint has spent. The zero value is a full budget.
type hintBudget struct {
	commands int
	elapsed  time.Duration
}

// search calls fn with a context and an Inspector that stop when the budget is used up. The function must
// reach Redis only through that Inspector's pipeline and scan.
func (b *hintBudget) search(ctx context.Context, in *Inspector, fn func(context.Context, *Inspector) error) error {
	began := time.Now()
	limited, cancel := context.WithTimeout(ctx, HintTime-b.elapsed)
	defer cancel()
	err := fn(limited, &Inspector{Client: in.Client, budget: b})
	b.elapsed += time.Since(began)
	if err != nil && ctx.Err() == nil && rediscall.ContextErr(limited) != nil {
		return fmt.Errorf("%w after %v", ErrCutShort, HintTime)
	}
	return err
}

// spend accounts for commands that are about to be sent. A nil budget has no limit.
func (b *hintBudget) spend(commands int) error {
	if b == nil {
		return nil
	}
	if b.commands+commands > maxHintCommands {
		return errTooManyCommands
	}
	b.commands += commands
	return nil
}

// searchForHint is like search for a hint that needs only one.
func (in *Inspector) searchForHint(ctx context.Context, fn func(context.Context, *Inspector) error) error {
	return new(hintBudget).search(ctx, in, fn)
}
