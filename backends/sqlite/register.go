package sqlite

import (
	"context"

	"github.com/goferry/goferry/backends/durable"
)

var _ durable.KeyRegistrar = engine{}

const (
	// makeOneMark is makeSomeMarks for one log: kind, key, the number of the view, the time.
	makeOneMark = `INSERT INTO mark SELECT id, ?3, (?3 << 40) + fence, first, first, 0, 1, ?4 FROM log
		WHERE kind = ?1 AND key = ?2 ON CONFLICT (log, view) DO NOTHING`
	selectRegistering = `SELECT next IS NOT NULL FROM log_view WHERE kind = ? AND name = ?`
)

func (e engine) RegisterKey(ctx context.Context, key, view string) error {
	return e.do(ctx, key, len(view), func(tx *tx) error {
		var id int64
		if err := tx.answer(insertView, []any{e.kind, view, now()}, &id); err != nil {
			return err
		}
		tx.stats.statements.Add(1)
		_, err := tx.Exec(makeOneMark, e.kind, key, id, now())
		return err
	})
}

func (e engine) Registering(ctx context.Context, view string) (unfinished bool, err error) {
	err = e.readers.QueryRowContext(ctx, selectRegistering, e.kind, view).Scan(&unfinished)
	return unfinished, e.unlessAbsent(err)
}
