package sqlite_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/ordertest"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
)

var payments = outbox.New(outboxtest.Payment.Ident, outboxtest.Book, outbox.Config{})

func pay(t *testing.T, store *outbox.Store[outboxtest.Receipt], ids ...string) []outbox.Outcome[outboxtest.Receipt] {
	t.Helper()
	var batch []outboxtest.Payment
	for _, id := range ids {
		batch = append(batch, outboxtest.Payment{ID: id})
	}

	outcomes, err := payments.Provide(store).Call(t.Context(), "k", batch)
	assert.Must(t, err)
	return outcomes
}

func TestRowsAreTheIndex_Outbox(t *testing.T) {
	t.Parallel()
	slow(t)
	outboxtest.OnEngines(t, 20, open(t, newFile(t), sqlite.Config{}).Kind)
}

func TestRefsGiveTheAnswersOfASerialExecution(t *testing.T) {
	t.Parallel()
	outboxtest.Refs{Table: newReceipts(open(t, newFile(t), sqlite.Config{})), Rounds: 15}.Test(t)
}

func TestOrderAfterALostReply_WithinABatch(t *testing.T) {
	t.Parallel()
	db := open(t, newFile(t), sqlite.Config{})

	ordertest.Outboxes(t, db.Kind("outbox"))
	ordertest.Logs(t, db.Kind("log"))
}

// The rows of a batch stay in the record's body until the next commit replaces them, and no longer count.
func TestTwoWritesLetNoRecordGrow(t *testing.T) {
	t.Parallel()
	db := open(t, newFile(t), sqlite.Config{})
	engine := db.Kind("test")
	store := outbox.OnEngine[outboxtest.Receipt](outboxtest.InTwoWrites(engine))

	for n := range 20 {
		before := db.Stats().Operations
		assert.Equal(t, pay(t, store, fmt.Sprint("a", n), fmt.Sprint("b", n))[1].Status, projected.Projected)
		assert.Equal(t, db.Stats().Operations-before, 2)
	}
	pay(t, store, "last")

	const row = `{"Payment":{"ID":"last","Cents":0,"Call":0},"After":{"Entries":41,"Cents":0}}`
	record, err := engine.Read(t.Context(), "k")
	assert.Must(t, err)
	assert.Equal(t, string(record.Body), `{"outbox":[{"id":"last","row":`+row+`}],"version":21,"state":{"Entries":41,"Cents":0}}`)
	assert.Equal(t, record.Behind, false)

	rows, err := engine.Rows(t.Context(), "k")
	assert.Must(t, err)
	assert.Equal(t, string(rows[40].Body), row)

	assert.Must(t, engine.RemoveRows(t.Context(), "k", record.Fence, []string{"last"}))
	assert.Equal(t, pay(t, store, "last")[0].Result.Duplicate, false)
}

// rejectingRow is an engine without the optional interfaces, which never stores the row "bad".
type rejectingRow struct{ durable.Engine }

func rejectBad(rows []durable.StoredRow) error {
	if slices.ContainsFunc(rows, func(row durable.StoredRow) bool { return row.ID == "bad" }) {
		return &backends.Error{Class: backends.ErrRefused, Err: backends.ErrInvalid}
	}
	return nil
}

func (r rejectingRow) Put(ctx context.Context, key string, rows []durable.StoredRow) error {
	if err := rejectBad(rows); err != nil {
		return err
	}
	return r.Engine.Put(ctx, key, rows)
}

func (r rejectingRow) Settle(ctx context.Context, key string, fence backends.Fence, view []byte, rows []durable.StoredRow) error {
	if err := rejectBad(rows); err != nil {
		return err
	}
	return r.Engine.Settle(ctx, key, fence, view, rows)
}

func TestABadRowStaysAloneInTheOutbox(t *testing.T) {
	t.Parallel()
	engine := open(t, newFile(t), sqlite.Config{}).Kind("test")
	store := outbox.OnEngine[outboxtest.Receipt](rejectingRow{engine})

	outcomes := slices.Concat(pay(t, store, "a", "bad", "b"), pay(t, store, "c", "a"))
	assert.ErrorIs(t, outcomes[1].Err, backends.ErrInvalid)
	assert.Equal(t, outcomes[4].Result.Row, outcomes[0].Result.Row)
	for _, outcome := range slices.Delete(outcomes, 1, 2) {
		assert.Equal(t, outcome.Status, projected.Projected)
	}

	record, err := engine.Read(t.Context(), "k")
	assert.Must(t, err)
	const row = `{"Payment":{"ID":"bad","Cents":0,"Call":0},"After":{"Entries":2,"Cents":0}}`
	assert.Equal(t, string(record.Body), `{"outbox":[{"id":"bad","row":`+row+`}],"version":4,"state":{"Entries":4,"Cents":0}}`)

	repaired := outbox.OnEngine[outboxtest.Receipt](engine)
	assert.Must(t, assert.Err(payments.Provide(repaired).Resume(t.Context(), "k")))
	rows, err := repaired.Rows(t.Context(), "k")
	assert.Must(t, err)
	assert.Equal(t, len(rows), 4)
}
