package postgres

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/store/bundled"
)

// TableTexts returns the statements with which an engine of OpenTable looks up and inserts rows, by their names.
func TableTexts[Row any](e durable.Engine) map[string]string {
	table := e.(*tableEngine[Row]).live.current.Load()
	sql := table.sql
	texts := map[string]string{
		"read": sql.readWithRows, "settle": sql.settle, "settleOne": sql.settleOne, "put": sql.put,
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

// UpdateInTableBatch commits rows to key, in the same statement as an operation that finds no record.
func UpdateInTableBatch[Row any](ctx context.Context, e durable.Engine, key string, unread bool, ids ...string) error {
	typed := e.(*tableEngine[Row])
	record, err := typed.Read(ctx, key)
	if err != nil {
		return err
	}

	rows := make([]bundled.TypedRow[Row], len(ids))
	for i, id := range ids {
		rows[i].ID = id
	}

	inBatch := func(table *userTable, op *throughOp) (backends.Fence, error) {
		errs := table.writeThrough(ctx, briefLockTimeout, []*throughOp{op, {fence: 1, body: op.body}})
		return op.newFence, errs[0]
	}
	_, err = typed.commitTyped(ctx, key, record.Fence, record.Body, rows, bundled.Checks{Unread: unread}, inBatch)
	return err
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
