package postgres

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
)

// TableTexts returns the statements with which an engine of OpenTable looks up and inserts rows, by their names.
func TableTexts[Row any](e durable.Engine) map[string]string {
	table := e.(*tableEngine[Row]).live.current.Load()
	sql := table.sql
	texts := map[string]string{
		"read": sql.readWithRows, "settle": sql.settle, "settleOne": sql.settleOne, "put": sql.put,
		"create": sql.through.create, "update": sql.through.update, "updateOne": sql.through.updateOne,
		"updateUnread": sql.through.updateUnread, "updateOneUnread": sql.through.updateOneUnread,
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
