package postgres_test

import (
	"context"
	"errors"
	"iter"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/bundled"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
)

const waitingRowsWarning = "postgres: a table refuses the rows of committed inputs"

func alwaysK(movement) string { return "k" }

// bookUnderOpen opens an outbox on table, submits a good movement to the key "k" for each of ids, and closes the outbox.
func bookUnderOpen(t *testing.T, table outbox.Table[movement], ids ...string) {
	t.Helper()
	stock := assert.Value(outbox.Open(movementsWith(outbox.Config{}), table, alwaysK, outbox.Options{}))

	for _, id := range ids {
		assert.NoError(t, assert.Value(stock.Submit(t.Context(), movementOf(id))).Err)
	}
	assert.NoError(t, stock.Close(t.Context()))
}

// leaveWaiting commits a movement to the key "k" in two writes. Its row waits for this warehouse to exist.
func (s stockTable) leaveWaiting(id string, warehouse int64) {
	s.t.Helper()
	m := movementOf(id)
	m.Warehouse = warehouse

	assert.Equal(s.t, assert.Value(s.on(inTwoWrites).submit("k", m)).Status, projected.Committed)
}

// count returns the state of the key "k".
func (s stockTable) count() int {
	return assert.Value(movementsWith(outbox.Config{}).Fold.Read(s.store, s.t.Context(), "k")).State
}

// correctCount sets the state of the key "k", with a pipeline whose Config is empty.
func (s stockTable) correctCount(count int) {
	s.t.Helper()
	write := movementsWith(outbox.Config{})

	record := assert.Value(write.Fold.Read(s.store, s.t.Context(), "k"))
	next := record
	next.State = count
	assert.Value(write.Fold.Write(s.store, s.t.Context(), "k", record, next))
}

// forwardingTable embeds nothing, and passes on no value of a context.
type forwardingTable struct{ table outbox.Table[movement] }

func (f forwardingTable) Get(_ context.Context, key string) ([]byte, string, error) {
	return f.table.Get(context.Background(), key)
}

func (f forwardingTable) Swap(_ context.Context, key, token string, body []byte, pending bool) (string, error) {
	return f.table.Swap(context.Background(), key, token, body, pending)
}

func (f forwardingTable) Insert(_ context.Context, key string, entries []outbox.Entry[movement]) []error {
	return f.table.Insert(context.Background(), key, entries)
}

func (f forwardingTable) Find(_ context.Context, key string, ids []string) (map[string]movement, error) {
	return f.table.Find(context.Background(), key, ids)
}

func (f forwardingTable) PendingKeys(context.Context) iter.Seq2[string, error] {
	return f.table.PendingKeys(context.Background())
}

// wrappedTable is a table of OpenTable behind a wrapper.
type wrappedTable struct {
	table      outbox.Table[movement]
	seenByOpen bool
}

func (s stockTable) wrappers() map[string]wrappedTable {
	return map[string]wrappedTable{
		"embedded Store":    {struct{ *outbox.Store[movement] }{s.store}, true},
		"embedded Table":    {struct{ outbox.Table[movement] }{s.store}, false},
		"forwarding table":  {forwardingTable{s.store}, false},
		"unwrapping engine": {outbox.OnEngine[movement](unwrappingEngine{s.engine}), true},
		"opaque engine":     {outbox.OnEngine[movement](opaqueEngine{s.engine}), false},
	}
}

// wantRefusedAsWrapped checks that err blames the program, and neither the input nor an outage.
func wantRefusedAsWrapped(t *testing.T, err error) {
	t.Helper()
	assert.ErrorIs(t, err, bundled.ErrWrapped)
	assert.ErrorContains(t, err, "attempts: 1)")
	assert.Equal(t, failure.IsPermanent(err), true)
	assert.Equal(t, failure.IsNotWritten(err), true)
	assert.Equal(t, failure.IsBadInput(err), false)
}

func TestATableJudgesItsRows_OpenRefusesAWrapper(t *testing.T) {
	t.Parallel()
	s := newStockTable(t, plainMovements, nil)

	tables := s.wrappers()
	failingCommit := func(context.Context, string, string, []byte, []outbox.Entry[movement]) (string, error) {
		return "", errors.ErrUnsupported
	}
	tables["Atomic"] = wrappedTable{outbox.Atomic(s.store, failingCommit), true}

	for name, wrapped := range tables {
		t.Run(name, func(t *testing.T) {
			stock, err := outbox.Open(movementsWith(outbox.Config{}), wrapped.table, alwaysK, outbox.Options{})
			if wrapped.seenByOpen {
				assert.ErrorIs(t, err, bundled.ErrWrapped)
				return
			}

			assert.Must(t, err)
			wantRefusedAsWrapped(t, assert.Err(stock.Submit(t.Context(), movementOf("a"))))
			assert.NoError(t, stock.Close(t.Context()))
		})
	}
	assert.Equal(t, s.count(), 0)
	assert.Equal(t, s.rows(), "NULL")
}

// On other stores, the error advises a wrapper of the table, with which every input would fail here.
func TestAReplacedProjectOnATableIsNotToldToWrapIt(t *testing.T) {
	t.Parallel()
	s := newStockTable(t, plainMovements, nil)

	write := movementsWith(outbox.Config{})
	write.Project = wrappedProject(write.Project)
	_, err := outbox.Open(write, s.store, alwaysK, outbox.Options{})

	assert.ErrorContains(t, err, "fill it from the table's rows")
}

func wrappedProject[T, R, P any](
	project func(T, context.Context, string, R) (P, error),
) func(T, context.Context, string, R) (P, error) {
	return func(table T, ctx context.Context, key string, record R) (P, error) {
		return project(table, ctx, key, record)
	}
}

func TestATableJudgesItsRows_NoInputGetsPastAWrapper(t *testing.T) {
	t.Parallel()
	s := newStockTable(t, plainMovements, nil)

	wantRefused := func(id string, count int) {
		t.Helper()
		for _, wrapped := range s.wrappers() {
			for _, config := range []outbox.Config{{}, withWindow.config} {
				_, err := movementsWith(config).Provide(wrapped.table).Call(t.Context(), "k", []movement{movementOf(id)})
				wantRefusedAsWrapped(t, err)
			}
		}
		assert.Equal(t, s.count(), count)
	}

	wantRefused("of a new key", 0)

	// The record keeps a copy of this row, which must not pass for one that waits.
	s.on(inTwoWrites).book("k", "expired")
	s.run("DELETE FROM SCHEMA.movement")
	wantRefused("expired", 1)

	s.leaveWaiting("waits", 9)
	wantRefused("behind a waiting row", 2)
}

// A wrapper that encrypts records does that.
func TestTableRefusesWaitingRowsThatItCannotSee(t *testing.T) {
	t.Parallel()
	s := newStockTable(t, plainMovements, nil)
	s.leaveWaiting("a", 9)

	fence := assert.Value(s.engine.Read(t.Context(), "k")).Fence
	sealed := durable.StoredRecord{Behind: true, Body: []byte(`{"sealed":"c2VhbGVk"}`)}

	assert.ErrorIs(t, assert.Err(s.engine.Commit(t.Context(), "k", fence, sealed)), bundled.ErrWrapped)
}

// The record has changed since the sweeper read it, so the sweeper must not be taken for a wrapper.
func TestTableCallsStaleProgressAConflict(t *testing.T) {
	t.Parallel()
	s := newStockTable(t, plainMovements, nil)
	s.leaveWaiting("a", 9)
	stale := assert.Value(s.engine.Read(t.Context(), "k"))

	s.run("INSERT INTO SCHEMA.warehouse VALUES (9)")
	s.book("k", "b")

	assert.ErrorIs(t, assert.Err(s.engine.Commit(t.Context(), "k", stale.Fence, stale)), backends.ErrConflict)
}

func TestATableJudgesItsRows_LanesByHandNeedNoOption(t *testing.T) {
	t.Parallel()
	s := newStockTable(t, plainMovements, nil)
	bad := movementOf("b")
	bad.Warehouse = 9

	lanes := ferry.PerKey(ferry.Config{Values: ferry.NoValues}, alwaysK, movementsWith(outbox.Config{}).Provide(s.store).Call)
	outcomes, errs := lanes.SubmitAll(t.Context(), []movement{movementOf("a"), bad, movementOf("c"), movementOf("a")})
	assert.NoError(t, lanes.Close(t.Context()))

	assert.NoError(t, errors.Join(errs[0], errs[2], errs[3]))
	assert.Equal(t, failure.IsBadInput(errs[1]), true)
	assert.Equal(t, outcomes[3].Result.Duplicate, true)
	assert.Equal(t, s.count(), 2)
	assert.Equal(t, s.rows(), "a:1 c:2")
	assert.Equal(t, s.pendingKeys(), 0)
}

func TestTableLogsNothingOfInputsOrACorrection(t *testing.T) {
	s := newStockTable(t, plainMovements, nil)

	logged := loggedDuring(func() {
		bookUnderOpen(t, s.store, "a", "b", "a")
		s.correctCount(10)
		bookUnderOpen(t, s.store, "c")
		assert.Equal(t, s.rows(), "a:1 b:2 c:11")

		for key, path := range judgingPaths {
			s.on(path).book(key, "a")
			s.on(path).book(key, "b")
		}
	})
	assert.Equal(t, logged, "")
}

func TestTableTakesACorrectionWhileItIsLocked(t *testing.T) {
	t.Parallel()
	s := newStockTable(t, plainMovements, nil)
	s.book("k", "a")

	s.hold("LOCK SCHEMA.movement")
	s.correctCount(10)

	assert.Equal(t, s.count(), 10)
}

func TestTableKeepsTheWaitingRowsOfAnEarlierProgram(t *testing.T) {
	earlier := newStockTable(t, plainMovements, nil)
	earlier.leaveWaiting("a", 8)
	earlier.leaveWaiting("b", 9)

	s := earlier.anotherProcess(nil)
	sweep := func() { _, _ = movementsWith(outbox.Config{}).Provide(s.store).Resume(t.Context(), "k") }

	assert.Equal(t, loggedDuring(func() { s.correctCount(10) }), "")

	// The sweep stores a record in which the other row still waits.
	s.run("INSERT INTO SCHEMA.warehouse VALUES (8)")
	wantOneWarning(t, loggedDuring(sweep), waitingRowsWarning)
	assert.Equal(t, s.rows(), "a:1")
	assert.NotContains(t, string(assert.Value(s.engine.Read(t.Context(), "k")).Body), `"id":"a"`)

	s.book("k", "c")
	s.run("INSERT INTO SCHEMA.warehouse VALUES (9)")
	sweep()
	assert.Equal(t, s.rows(), "a:1 b:2 c:11")
	assert.Equal(t, s.pendingKeys(), 0)
}

func TestTableWarnsOfWaitingRowsApartFromRefusedInputs(t *testing.T) {
	s := newStockTable(t, plainMovements, nil)
	s.book("k", "a")

	logged := loggedDuring(func() {
		s.leaveWaiting("SECRET 1", 9)
		s.leaveWaiting("SECRET 2", 9)
	})
	wantOneWarning(t, logged, waitingRowsWarning, "remove the cause", "constraint=movement_warehouse_fkey")
	assert.NotContains(t, logged, "bad_input")
	assert.NotContains(t, logged, "SECRET")

	bad := movementOf("b")
	bad.Warehouse = 9
	logged = loggedDuring(func() {
		assert.Equal(t, failure.IsBadInput(assert.Err(s.submit("other", bad))), true)
	})
	wantOneWarning(t, logged, "postgres: a table refuses inputs", "bad_input=true")
}
