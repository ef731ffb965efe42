package durable_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim"
)

// oneStepMaps is an engine that commits a record together with its rows.
type oneStepMaps struct {
	*maps
	dropsRows bool
}

func (m oneStepMaps) CommitWithRows(
	_ context.Context, key string, fence backends.Fence, body []byte, rows []durable.StoredRow,
) (backends.Fence, error) {
	next := newFence()
	return next, m.locked(key, fence, func() {
		m.records[key] = durable.StoredRecord{Fence: next, Body: body}
		if !m.dropsRows {
			m.insert(key, rows)
		}
	})
}

func TestOutboxKitInOneWrite(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs the whole kit")
	}

	open := func(*testing.T) *outbox.Store[string] { return outbox.OnEngine[string](oneStepMaps{maps: newMaps()}) }
	kit := sim.ForOutbox(open, outbox.Config{}, func(id string) string { return id })
	kit.VirtualTime, kit.Histories = true, 100
	kit.Test(t)

	broken := outbox.OnEngine[string](oneStepMaps{maps: newMaps(), dropsRows: true})
	if history := kit.Play(broken, sim.Scenario{Writers: []string{"a"}}, sim.Script()); history.Err == nil {
		t.Errorf("a commit without its rows passed:\n%v", history)
	}
}

// unreadMaps is an engine on which an outbox can skip its reads.
type unreadMaps struct {
	oneStepMaps
	outboxtest.NoRounds
}

func newUnreadMaps() unreadMaps { return unreadMaps{oneStepMaps: oneStepMaps{maps: newMaps()}} }

func (m unreadMaps) FindRows(_ context.Context, key string, ids []string) (found []durable.StoredRow, err error) {
	err = m.read(func() {
		for _, row := range m.rows[key] {
			if slices.Contains(ids, row.ID) {
				found = append(found, row)
			}
		}
	})
	return found, err
}

func (m unreadMaps) CommitUnread(
	ctx context.Context, key string, fence backends.Fence, body []byte, rows []durable.StoredRow,
) (backends.Fence, error) {
	for _, row := range rows {
		found, err := m.FindRows(ctx, key, []string{row.ID})
		if err != nil || len(found) > 0 {
			return 0, &backends.Error{Class: backends.ErrConflict, Err: err}
		}
	}
	return m.CommitWithRows(ctx, key, fence, body, rows)
}

func TestOutboxKitsWithACache(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs the whole kits")
	}

	guesses := outboxtest.ExpectGuesses(t)
	open := func(*testing.T) *outbox.Store[string] { return outbox.OnEngine[string](guesses.On(newUnreadMaps())) }
	kit := sim.ForOutbox(open, outboxtest.Cached, func(id string) string { return id })
	kit.VirtualTime, kit.Histories = true, 100
	kit.Test(t)

	outboxtest.CachedStepKit(t, newUnreadMaps())
	outboxtest.SimulateMixed(t, 100, newUnreadMaps())
}

func TestAnOutboxGuessesOnlyWhileRequestsAreRoutedByKey(t *testing.T) {
	t.Parallel()
	const keys, batches = 50, 1000

	var guesses outboxtest.Guesses
	engine := guesses.On(newUnreadMaps())
	processes := []*outbox.Store[outboxtest.Receipt]{outbox.OnEngine[outboxtest.Receipt](engine), outbox.OnEngine[outboxtest.Receipt](engine)}
	random := rand.New(rand.NewPCG(1, 1))
	pay := func(process, key int) {
		assert.Value(outboxtest.Pay(t.Context(), processes[process], outboxtest.Cached, fmt.Sprint(key), fmt.Sprint(random.Uint64())))
	}

	for range batches {
		pay(random.IntN(2), random.IntN(keys))
	}
	if guesses.Failed.Load() > batches/50 {
		t.Errorf("%d of %d batches have guessed wrongly", guesses.Failed.Load(), batches)
	}

	// Each key needs one write to notice the other process. Then each process pauses for up to 256 writes, 25 in each pass.
	for range 13 {
		guesses.Landed.Store(0)
		for key := range keys {
			pay(key%2, key)
		}
	}
	assert.Equal(t, guesses.Landed.Load(), keys)
}
