package postgres

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
)

// TableTexts returns the statements with which an engine of OpenTable looks up and inserts rows, by their names.
func TableTexts[Row any](e durable.Engine) map[string]string {
	table := e.(*tableEngine[Row]).live.current.Load()
	sql := table.sql
	texts := map[string]string{
		"read": sql.readWithRows, "readInRound": sql.readInRound,
		"settle": sql.settle, "settleOne": sql.settleOne, "put": sql.put,
		"create": sql.through.create,

		"manyKeys": sql.through.manyKeys.read, "manyKeysUnread": sql.through.manyKeys.unread,
		"oneKey": sql.through.oneKey.read, "oneKeyUnread": sql.through.oneKey.unread,
		"oneRow": sql.through.oneRow.read, "oneRowUnread": sql.through.oneRow.unread,
	}

	if table.checks.lostRow != "" {
		texts["lostRow"] = table.checks.lostRow
		texts["noteRows"] = table.checks.noteRows
		texts["compareRows"] = table.checks.compareRows
	}
	return texts
}

// SettleInTableBatch settles key with one row, in the same statement as another operation.
func SettleInTableBatch[Row any](ctx context.Context, e durable.Engine, key string, fence backends.Fence, row durable.StoredRow) error {
	typed := e.(*tableEngine[Row])
	return typed.insertWaiting(ctx, key, []durable.StoredRow{row}, func(table *userTable, rows []durable.StoredRow) error {
		op := &settleOp{storeKey: storeKey{typed.records.kind, key}, fence: int64(fence), rows: rows}
		return table.settle(ctx, sessionLockTimeout, []*settleOp{op, {}})[0]
	})
}

// TableWrite is one commit for [CommitToTableTogether]. It inserts Row under each of IDs.
type TableWrite[Row any] struct {
	Key    string
	Record durable.StoredRecord // Its body is written again, with its fence.
	Unread bool
	IDs    []string
	Row    Row
}

// CommitToTableTogether makes writes in one batch. It returns the new fence and the error of each.
func CommitToTableTogether[Row any](ctx context.Context, e durable.Engine, writes ...TableWrite[Row]) ([]backends.Fence, []error) {
	typed := e.(*tableEngine[Row])
	table := typed.live.current.Load()

	ops := make([]*throughOp, len(writes))
	for i, w := range writes {
		body := assert.Value(typed.encode(table, &w.Row))
		record := assert.Value(tagged(w.Record.Body))

		ops[i] = &throughOp{storeKey: storeKey{typed.records.kind, w.Key}, fence: int64(w.Record.Fence), body: record, unread: w.Unread}
		for _, id := range w.IDs {
			ops[i].rows = append(ops[i].rows, durable.StoredRow{ID: id, Body: body})
		}
	}
	errs := table.writeThrough(ctx, sessionLockTimeout, ops)

	fences := make([]backends.Fence, len(ops))
	for i, op := range ops {
		fences[i] = op.newFence
	}
	return fences, errs
}

// CreateAndUpdateInRound sends both writes of a round, without rows. The update finds no record.
func CreateAndUpdateInRound[Row any](ctx context.Context, e durable.Engine) error {
	table := e.(*tableEngine[Row]).live.current.Load()

	var writes roundWrites
	for fence := range writes {
		writes[fence].ops = []*throughOp{{storeKey: storeKey{"test", "k"}, fence: int64(fence), body: []byte("{}")}}
		writes[fence].errs = make([]error, 1)
	}

	return table.db.withTxConn(ctx, func(conn *pgx.Conn) error {
		if err := send(ctx, conn, statement{sql: begin}, pin); err != nil {
			return err
		}
		return roundRunner{DB: table.db, table: table.rowTable}.write(ctx, conn, writes)
	})
}
