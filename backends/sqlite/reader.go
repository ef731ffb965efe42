package sqlite

import (
	"context"
	"database/sql"
	"slices"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
)

// logRead is the read of a log and, once it is done, the result.
type logRead struct {
	kind, key string
	ids       []string
	log       durable.StoredLog
}

func (e engine) ReadLog(ctx context.Context, key string, ids []string) (durable.StoredLog, error) {
	op := &logRead{kind: e.kind, key: key, ids: ids}
	if err := e.logReads.Do(ctx, op); err != nil {
		return durable.StoredLog{}, e.readFailure(err)
	}
	op.log.Contended = e.contended(key)
	return op.log, nil
}

// readLogs runs the waiting reads in one transaction, which takes the file's locks only once. They
// are too short to be worth interrupting.
func (d *DB) readLogs(_ context.Context, batch []*logRead) []error {
	begun, err := d.readers.BeginTx(context.Background(), &sql.TxOptions{ReadOnly: true})
	errs := slices.Repeat([]error{err}, len(batch))
	if err != nil {
		return errs
	}
	defer begun.Rollback()
	t := &tx{Tx: begun, stmts: d.read}
	for i, op := range batch {
		errs[i] = op.run(t)
	}
	return errs
}

func (op *logRead) run(t *tx) error {
	var id int64
	log := &op.log
	marks, err := rowsOf(t, func(m *backends.Mark) []any {
		return append([]any{&id, &log.Fence, &log.First, &log.Len, &log.State}, markColumns(m)...)
	}, selectLog, op.kind, op.key)
	if err != nil || len(marks) == 0 {
		return err
	}
	log.Marks = append(log.Marks, slices.DeleteFunc(marks, func(m backends.Mark) bool { return m.Fence == 0 })...)
	if len(op.ids) == 1 {
		log.Found, err = rowsOf(t, entryColumns, selectFoundOne, id, log.Len, op.ids[0])
		return err
	}
	for args := range lookups(op.ids, id, log.Len) {
		found, err := rowsOf(t, entryColumns, selectFound, args...)
		if err != nil {
			return err
		}
		log.Found = append(log.Found, found...)
	}
	return nil
}

// rowsOf is table within a transaction.
func rowsOf[T any](t *tx, columns func(*T) []any, stmt statement, args ...any) ([]T, error) {
	rows, err := t.stmt(stmt).Query(args...)
	if err != nil {
		return nil, err
	}
	return scan(rows, columns)
}
