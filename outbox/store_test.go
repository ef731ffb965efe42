package outbox_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
)

func TestAnEngineStoresEachRowAsItsJSON(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		config      outbox.Config
		inTwoWrites bool
	}{{inTwoWrites: true}, {}, {config: cached}} {
		engine := newStoringEngine()
		store := outbox.OnEngine[int](engine)
		if test.inTwoWrites {
			store = outbox.OnEngine[int](outboxtest.InTwoWrites(engine))
		}
		call := counter(test.config).Provide(store).Call

		assert.Must(t, assert.Err(call(t.Context(), "k", []string{"b", "a"})))
		assert.Must(t, assert.Err(call(t.Context(), "k", []string{"c"})))
		assert.Equal(t, fmt.Sprintf("%s", engine.rows["k"]), "[{b 1} {a 2} {c 3}]")

		rows, err := store.Rows(t.Context(), "k")
		assert.Must(t, err)
		assert.EqualSlices(t, rows, []int{1, 2, 3})

		again, err := call(t.Context(), "k", []string{"a"})
		assert.Must(t, err)
		assert.Equal(t, again[0].Result, outbox.Result[int]{Row: 2, Duplicate: true})
	}
}

func TestProcessesWithDifferentConfigsShareAnEngine(t *testing.T) {
	t.Parallel()
	outboxtest.SimulateMixed(t, 20, newStoringEngine())
}

func TestAStoreReportsWhatItCannotDecode(t *testing.T) {
	t.Parallel()
	engine := newStoringEngine()
	engine.records["state"] = durable.StoredRecord{Fence: 1, Body: []byte(`{"version":1,"state":"newer"}`)}
	engine.records["outbox"] = durable.StoredRecord{Fence: 1, Body: []byte(`{"outbox":,"version":1,"state":1}`)}
	engine.rows["row"] = []durable.StoredRow{{ID: "a", Body: []byte(`"newer"`)}}
	store := outbox.OnEngine[int](engine)

	for _, key := range []string{"state", "outbox", "row"} {
		_, err := counter(outbox.Config{}).Provide(store).Call(t.Context(), key, []string{"a"})
		assert.ErrorIs(t, err, backends.ErrUndecodable)
		assert.Equal(t, failure.IsNotWritten(err), key != "row") // The row shows that "a" was accepted before.
	}
	assert.ErrorIs(t, assert.Err(store.Rows(t.Context(), "row")), backends.ErrUndecodable)
}

// Such a token must not pass for that of an absent record.
func TestAStoreRejectsTheTokenOfAnotherTable(t *testing.T) {
	t.Parallel()
	engine, other := newStoringEngine(), newTable()
	store := outbox.OnEngine[Receipt](engine)
	l := newLedger(t, other, outbox.Config{})
	l.mustCall(payIn)

	read := l.record()
	next, _, _ := l.write.Fold.Step(read, payOut)
	assert.ErrorIs(t, assert.Err(l.write.Fold.Write(store, t.Context(), "k", read, next)), backends.ErrInvalid)

	other.rowFault = down
	l.mustCall(payOut)
	assert.ErrorIs(t, assert.Err(l.write.Project(store, t.Context(), "k", l.record())), backends.ErrInvalid)
	assert.Equal(t, len(engine.records), 0)
}

func TestAFailedCommitNamesItsKey(t *testing.T) {
	t.Parallel()
	ended, cancel := context.WithCancel(t.Context())
	cancel()

	store := outbox.OnEngine[int](&hintedEngine{through: func() error { return errDown }})
	commit := counter(outbox.Config{Window: 1}).Fold

	for _, test := range []struct {
		ctx  context.Context
		id   string
		want error
	}{
		{t.Context(), "a", errDown},
		{t.Context(), "too long", backends.ErrInvalid},
		{ended, "a", context.Canceled},
	} {
		var absent outbox.Record[int, int]
		next, _, _ := commit.Step(absent, test.id)
		_, err := commit.Write(store, test.ctx, "k", absent, next)

		assert.ErrorIs(t, err, test.want)
		if failed, ok := errors.AsType[*backends.Error](err); !ok || failed.Op != "commit" || failed.Key != "k" {
			t.Errorf("got %v, want the error of a commit to k", err)
		}
	}
}
