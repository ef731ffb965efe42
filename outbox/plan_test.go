package outbox_test

import (
	"context"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/bundled"
	"github.com/goferry/goferry/outbox"
)

// joinListingEngine lists the attempts to join a round, all of which fail.
type joinListingEngine struct {
	*checkingEngine
	smallPool bool
}

func (e joinListingEngine) Traits() bundled.Traits { return bundled.Traits{HasRounds: !e.smallPool} }

func (e joinListingEngine) JoinRound(
	context.Context, string, []string, bool, time.Duration,
) bundled.Place[durable.StoredRow] {
	e.calls = append(e.calls, "join")
	return nil
}

func TestAnOpenOutbox_WhatOpenImpliesOnABundledStore(t *testing.T) {
	t.Parallel()
	const twoSteps, queued = "read commit settle", "join read through"
	both := outbox.Config{SharedKeys: true, CacheBytes: 1 << 20}

	tests := map[string]struct {
		config         outbox.Config
		smallPool      bool
		opened, byHand string // The calls of a key's second batch.
	}{
		"the defaults":          {outbox.Config{}, false, "unread", twoSteps},
		"no cache":              {outbox.Config{CacheBytes: -1}, false, queued, twoSteps},
		"a cache that is tiny":  {outbox.Config{CacheBytes: 1000}, false, queued, twoSteps},
		"SharedKeys":            {outbox.Config{SharedKeys: true}, false, "unread", queued},
		"both":                  {both, false, "unread", "unread"},
		"a small pool":          {outbox.Config{}, true, queued, twoSteps},
		"both and a small pool": {both, true, queued, queued},
	}

	for name, test := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			engine := joinListingEngine{newCheckingEngine(), test.smallPool}
			write, table := counter(test.config), outbox.OnEngine[int](engine)

			// With a logger, Open would copy the table anyway, which would hide a change to it.
			o := assert.Value(outbox.Open(write, table, keyK, outbox.Options{}))
			defer func() { assert.NoError(t, o.Close(t.Context())) }()

			assert.Value(o.Submit(t.Context(), "a"))
			assert.Equal(t, engine.takeCalls(), queued)
			assert.Value(o.Submit(t.Context(), "b"))
			assert.Equal(t, engine.takeCalls(), test.opened)

			call := write.Provide(table).Call
			assert.Value(call(t.Context(), "k", []string{"c"}))
			assert.NotContains(t, engine.takeCalls(), "unread") // The outbox has its own cache.
			assert.Value(call(t.Context(), "k", []string{"d"}))
			assert.Equal(t, engine.takeCalls(), test.byHand)
		})
	}
}

func TestWhatOpenImpliesOnAnAtomicTable(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		config outbox.Config
		want   string
	}{
		"the defaults": {outbox.Config{}, "get find commit"},
		"a cache":      {outbox.Config{CacheBytes: 1 << 20}, "commit"},
		"SharedKeys":   {outbox.Config{CacheBytes: 1 << 20, SharedKeys: true}, "get find commit"},
	}

	for name, test := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			test.config.Retry = noRetries
			l, tx := newTxLedger(t, test.config)
			o := l.open(outbox.Options{})
			assert.Value(o.Submit(t.Context(), Payment{ID: "a"}))
			tx.takeRequests()

			assert.Value(o.Submit(t.Context(), Payment{ID: "b"}))
			assert.Equal(t, tx.takeRequests(), test.want)
			assert.Equal(t, assert.Value(o.Submit(t.Context(), Payment{ID: "a"})).Result.Duplicate, true)
		})
	}
}

func TestSharedKeysOnAnAtomicTableIgnoreAnotherPipelinesCache(t *testing.T) {
	t.Parallel()
	warm, tx := newTxLedger(t, cached)

	newLedger(t, warm.table, outbox.Config{SharedKeys: true, CacheBytes: 1 << 20}).mustCall(Payment{ID: "a"})
	assert.Equal(t, tx.takeRequests(), "get find commit")
}
