package outboxtest

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/store/bundled"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim"
)

// Cached is the configuration of a pipeline that skips reads.
var Cached = outbox.Config{CacheBytes: 16 << 20}

// UnreadEngine is an engine on which [outbox.Config].CacheBytes has an effect.
type UnreadEngine interface {
	ThroughEngine
	bundled.RoundEngine[durable.StoredRow]
}

// NoRounds makes the engine that embeds it an [UnreadEngine], if that has the commits. It gives no place in a round.
type NoRounds struct{}

// Traits claims rounds, without which a store has no cache.
func (NoRounds) Traits() bundled.Traits { return bundled.Traits{HasRounds: true} }

// JoinRound implements [bundled.RoundEngine].
func (NoRounds) JoinRound(context.Context, string, []string, bool, time.Duration) bundled.Place[durable.StoredRow] {
	return nil
}

// Guesses counts the commits that have skipped their read.
type Guesses struct{ Landed, Failed atomic.Int64 }

// ExpectGuesses returns a counter, and fails t at its end unless some guesses have landed and some have failed.
func ExpectGuesses(t *testing.T) *Guesses {
	g := new(Guesses)
	t.Cleanup(func() {
		if g.Landed.Load() == 0 || g.Failed.Load() == 0 {
			t.Errorf("%d guesses have landed and %d have failed, want some of each", g.Landed.Load(), g.Failed.Load())
		}
	})
	return g
}

// On returns engine, which must be an [UnreadEngine], with its guesses counted by g.
func (g *Guesses) On(engine durable.Engine) UnreadEngine {
	return countedEngine{engine.(UnreadEngine), g}
}

type countedEngine struct {
	UnreadEngine
	guesses *Guesses
}

func (c countedEngine) Unwrap() any { return c.UnreadEngine }

func (c countedEngine) CommitUnread(
	ctx context.Context, key string, fence backends.Fence, body []byte, rows []durable.StoredRow,
) (backends.Fence, error) {
	next, err := c.UnreadEngine.CommitUnread(ctx, key, fence, body, rows)
	if err != nil {
		c.guesses.Failed.Add(1)
		return 0, err
	}

	c.guesses.Landed.Add(1)
	return next, nil
}

// CachedStepKit runs the kit of [Book] with a cache, on an [UnreadEngine].
func CachedStepKit(t *testing.T, engine durable.Engine) {
	t.Helper()
	StepKit(t, Cached, ExpectGuesses(t).On(engine))
}

// StepKit runs the kit of [Book] with config, on engine.
func StepKit(t *testing.T, config outbox.Config, engine durable.Engine) {
	t.Helper()
	payments := rapid.Custom(func(t *rapid.T) Payment {
		return Payment{ID: fmt.Sprint(rapid.Int().Draw(t, "id")), Cents: rapid.IntRange(-3, 9).Draw(t, "cents")}
	})

	kit := sim.ForOutboxStep(outbox.New(Payment.Ident, Book, config), payments)
	kit.Table = outbox.OnEngine[Receipt](engine)
	kit.Length = -1 // Long histories use no table.
	kit.Test(t)
}
