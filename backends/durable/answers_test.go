package durable_test

import (
	"context"
	"errors"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/callctx"
	"github.com/goferry/goferry/internal/service/memengine"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/schedule"
	"github.com/goferry/goferry/sim"
)

func ownID(id string) string { return id }

// overtakenMaps is an engine on which another process acts between the read of a record and that of its rows.
type overtakenMaps struct {
	durable.Engine
	meanwhile func()
}

func (m overtakenMaps) Read(ctx context.Context, key string) (durable.StoredRecord, error) {
	defer m.meanwhile()
	return m.Engine.Read(ctx, key)
}

func TestOneOrder_AnEngineThatNeedsTwoReads(t *testing.T) {
	t.Parallel()
	write := outbox.New(ownID, func(opened bool, id string) (bool, int, error) {
		if !opened && id != "open" {
			return false, 0, errors.New("closed")
		}
		return true, 0, nil
	}, outbox.Config{})
	call := func(engine durable.Engine, ids ...string) []outbox.Outcome[int] {
		return assert.Value(write.Provide(outbox.OnEngine[int](engine)).Call(t.Context(), "k", ids))
	}

	engine := newMaps()
	outcomes := call(overtakenMaps{engine, func() { call(engine, "open") }}, "open", "enter")
	assert.NoError(t, outcomes[1].Result.Rejection)
}

// appendAs submits id to a log, in a build whose states are S and whose entries are T.
func appendAs[S, T any](t *testing.T, engine durable.LogEngine, id string) error {
	type store = *durable.LogStore[string, S, string, T]
	step := func(S, string, int64) (next S, entry T, out int, accepted bool) { return next, entry, 0, true }
	replay := func(backends.At[string, T]) int { return 0 }

	write := fold.New[*backends.Error](ownID, store.Read, backends.LogStep(ownID, step, replay), store.Commit, schedule.Recurs(0))
	return assert.Err(write.For(store.ReadFor).Provide(durable.NewLog[string, S, string, T](engine)).Call(t.Context(), "k", []string{id}))
}

// bookAs is appendAs for an outbox.
func bookAs[S, T any](t *testing.T, engine durable.Engine, id string) error {
	step := func(S, string) (next S, row T, rejection error) { return next, row, nil }
	return assert.Err(outbox.New(ownID, step, outbox.Config{}).Provide(outbox.OnEngine[T](engine)).Call(t.Context(), "k", []string{id}))
}

func TestAnUndecodableDuplicateWasAcceptedBefore(t *testing.T) {
	t.Parallel()
	logs, records := memengine.New(), newMaps()
	assert.Must(t, appendAs[int, int](t, logs, "a"))
	assert.Must(t, bookAs[int, int](t, records, "a"))

	for _, err := range []error{
		appendAs[int, string](t, logs, "a"), appendAs[string, int](t, logs, "a"),
		bookAs[int, string](t, records, "a"), bookAs[string, int](t, records, "a"),
	} {
		assert.ErrorIs(t, err, backends.ErrUndecodable)
		assert.ErrorContains(t, err, "accepted before")
		assert.Equal(t, failure.IsNotWritten(err), false)
	}

	assert.Equal(t, failure.IsNotWritten(appendAs[string, int](t, logs, "new")), true)
	assert.Equal(t, failure.IsNotWritten(bookAs[string, int](t, records, "new")), true)
}

// replicatedMaps is an engine with a healthy synchronous standby.
type replicatedMaps struct{ *maps }

func (m replicatedMaps) Read(ctx context.Context, key string) (durable.StoredRecord, error) {
	callctx.ConfirmLater(ctx, context.Context.Err)
	return m.maps.Read(ctx, key)
}

func TestOutboxKitWithAStandby(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs the whole kit")
	}

	open := func(*testing.T) *outbox.Store[string] { return outbox.OnEngine[string](replicatedMaps{newMaps()}) }
	kit := sim.ForOutbox(open, outbox.Config{}, ownID)
	kit.VirtualTime, kit.Histories = true, 20
	kit.Test(t)
}
