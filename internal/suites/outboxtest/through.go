package outboxtest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/bundled"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
	"github.com/goferry/goferry/sim"
)

// ThroughEngine is an engine on which a batch takes one write.
type ThroughEngine interface {
	durable.Engine
	durable.RowFinder
	bundled.RowCommitter[durable.StoredRow]
}

// ThroughKit returns the kit of a store on a [ThroughEngine].
func ThroughKit(
	open func(*testing.T) *outbox.Store[Receipt],
) *sim.Kit[outbox.Table[Receipt], error, string, string, string, outbox.Record[[]string, Receipt], outbox.Result[Receipt]] {
	return sim.ForOutbox(open, outbox.Config{}, ReceiptOf)
}

// WriteForever is the work of a process that a [ThroughKit] kills.
func WriteForever(engine durable.Engine) error {
	store := outbox.OnEngine[Receipt](engine)
	return ThroughKit(func(*testing.T) *outbox.Store[Receipt] { return store }).WriteForever(store)
}

// PlayOneBatch lets the kit commit one batch to table, without a fault.
func PlayOneBatch(t *testing.T, table outbox.Table[Receipt]) {
	t.Helper()
	kit := sim.ForOutbox(func(*testing.T) outbox.Table[Receipt] { return table }, outbox.Config{}, ReceiptOf)
	assert.NoError(t, kit.Play(table, sim.Scenario{Writers: []string{"a"}}, sim.Script()).Err)
}

// Pay submits one batch of payments with these IDs to key.
func Pay(ctx context.Context, table outbox.Table[Receipt], config outbox.Config, key string, ids ...string) ([]outbox.Outcome[Receipt], error) {
	batch := make([]Payment, len(ids))
	for i, id := range ids {
		batch[i] = Payment{ID: id}
	}
	return outbox.New(Payment.Ident, Book, config).Provide(table).Call(ctx, key, batch)
}

// StoredRows returns rows with these IDs, for a call of an engine.
func StoredRows(ids ...string) []durable.StoredRow {
	rows := make([]durable.StoredRow, len(ids))
	for i, id := range ids {
		rows[i] = durable.StoredRow{ID: id, Body: []byte(`"` + id + `"`)}
	}
	return rows
}

// WantStored checks that key has a record with this body that is not pending, and the [StoredRows] of ids in their order.
func WantStored(t *testing.T, engine durable.Engine, key string, fence backends.Fence, body string, ids ...string) {
	t.Helper()
	record, err := engine.Read(t.Context(), key)
	assert.Must(t, err)
	assert.Equal(t, record.Fence, fence)
	assert.Equal(t, string(record.Body), body)
	assert.Equal(t, record.Behind, false)

	rows, err := engine.Rows(t.Context(), key)
	assert.Must(t, err)
	assert.Equal(t, fmt.Sprintf("%s", rows), fmt.Sprintf("%s", StoredRows(ids...)))
}

// AllOrNothing checks the law of that name on an empty [ThroughEngine], whose database rejects the row bad. Several keys write at
// once, so that they can share transactions.
func AllOrNothing(t *testing.T, engine durable.Engine, bad durable.StoredRow) {
	t.Helper()
	var keys sync.WaitGroup
	for n := range 4 {
		key := fmt.Sprint("atomic-", n)
		keys.Go(func() {
			t.Run(key, func(t *testing.T) { allOrNothing(t, engine.(ThroughEngine), key, bad) })
		})
	}
	keys.Wait()
}

func allOrNothing(t *testing.T, engine ThroughEngine, key string, bad durable.StoredRow) {
	commit := func(fence backends.Fence, body string, rows []durable.StoredRow) (backends.Fence, error) {
		return engine.CommitWithRows(t.Context(), key, fence, []byte(body), rows)
	}
	rejected := append(StoredRows("lost"), bad)

	assert.ErrorIs(t, assert.Err(commit(0, "lost", rejected)), backends.ErrRefused)
	assert.ErrorIs(t, assert.Err(commit(1, "lost", StoredRows("lost"))), backends.ErrConflict)
	WantStored(t, engine, key, 0, "")

	first, err := commit(0, "first", StoredRows("z", "a"))
	assert.Must(t, err)
	WantStored(t, engine, key, first, "first", "z", "a")

	second, err := commit(first, "second", StoredRows("y"))
	assert.Must(t, err)
	assert.ErrorIs(t, assert.Err(commit(second, "lost", rejected)), backends.ErrRefused)
	for _, stale := range []backends.Fence{0, first} {
		assert.ErrorIs(t, assert.Err(commit(stale, "lost", StoredRows("lost"))), backends.ErrConflict)
		assert.ErrorIs(t, assert.Err(commit(stale, "lost", StoredRows("lost", "too"))), backends.ErrConflict)
	}
	WantStored(t, engine, key, second, "second", "z", "a", "y")

	// A row that exists stays as it is.
	again := []durable.StoredRow{{ID: "a", Body: []byte("0")}}
	third, err := commit(second, "third", again)
	assert.Must(t, err)
	fourth, err := commit(third, "fourth", append(again, StoredRows("x", "b")...))
	assert.Must(t, err)
	WantStored(t, engine, key, fourth, "fourth", "z", "a", "y", "x", "b")
}

// FallsBack checks that a batch is committed although the row badID cannot be written, and that it gets the answers of
// two writes, for a new key and for one that exists. obstruct makes the database refuse that row until repair is called.
func FallsBack(t *testing.T, engine durable.Engine, badID string, obstruct func() (repair func())) {
	t.Helper()
	config := outbox.Config{Retry: schedule.Recurs(1)}

	answers := map[bool][]string{}
	for through, engine := range map[bool]durable.Engine{false: InTwoWrites(engine), true: engine} {
		store := outbox.OnEngine[Receipt](engine)
		pay := func(key string, ids ...string) []outbox.Outcome[Receipt] {
			t.Helper()
			outcomes, err := Pay(t.Context(), store, config, fmt.Sprint(key, through), ids...)
			assert.Must(t, err)
			for _, outcome := range outcomes {
				answers[through] = append(answers[through], fmt.Sprint(outcome.Status, outcome.Result, classesOf(outcome.Err)))
			}
			return outcomes
		}
		keys := []string{"new", "old"}
		pay("old", "first")

		func() {
			repair := obstruct()
			defer repair()

			for _, key := range keys {
				assert.Equal(t, pay(key, "a", badID)[1].Status, projected.Committed)
			}
		}()

		for _, key := range keys {
			assert.Equal(t, pay(key, "b", badID)[1].Status, projected.Projected)

			found, err := store.Find(t.Context(), fmt.Sprint(key, through), []string{"a", "b", badID})
			assert.Must(t, err)
			assert.Equal(t, len(found), 3)
		}
	}
	assert.EqualSlices(t, answers[true], answers[false])
}

func classesOf(err error) []error {
	all := []error{backends.ErrRefused, backends.ErrUnknown, backends.ErrInvalid, backends.ErrTooLarge}
	return slices.DeleteFunc(all, func(class error) bool { return !errors.Is(err, class) })
}
