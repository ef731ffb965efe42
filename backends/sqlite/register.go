package sqlite

import (
	"context"
	"errors"

	"github.com/goferry/goferry/backends/durable"
)

var _ durable.KeyRegistrar = engine{}

// marksPerPage is how many checkpoints of a view are created or deleted in one transaction, so that other
// writes need not wait for all of them.
const marksPerPage = 1000

const (
	// makeOneMark creates the checkpoint of one view in one log, unless it exists. Its parameters are the
	// kind, the key, the id of the view and the time.
	makeOneMark = `INSERT INTO mark SELECT id, ?3, (?3 << 40) + fence, first, first, 0, 1, ?4 FROM log
		WHERE kind = +?1 AND key = +?2 ON CONFLICT (log, view) DO NOTHING`
	// selectRegistering returns whether the registration of a view is unfinished.
	selectRegistering = `SELECT next IS NOT NULL FROM log_view WHERE kind = +? AND name = +?`
)

// Register implements [durable.LogEngine]. Its first transaction stores the view, and from then on every new log is
// created with a checkpoint for the view. The existing logs get their checkpoints in key order, marksPerPage per
// transaction. The next key is stored with the view, so a later Register resumes an interrupted one.
func (e engine) Register(ctx context.Context, view string) error {
	return e.writeInPages(ctx, view, func(tx *tx) (bool, error) { return tx.registerPage(e.kind, view) })
}

// registerPage stores view if it is new, and creates its checkpoints in the next page of logs. It reports
// whether all logs have one afterwards.
func (t *tx) registerPage(kind, view string) (done bool, err error) {
	var viewID int64
	if err := t.scanRow(insertView, []any{kind, view, nowMillis()}, &viewID); err != nil {
		return false, err
	}

	if _, err := t.execStmt(makeSomeMarks, viewID, marksPerPage, nowMillis()); err != nil {
		return false, err
	}
	err = t.scanRow(advanceView, []any{viewID, marksPerPage}, &done)
	return done, err
}

// RegisterKey implements [durable.KeyRegistrar].
func (e engine) RegisterKey(ctx context.Context, key, view string) error {
	return e.submitWrite(ctx, key, len(view), func(tx *tx) error {
		var viewID int64
		if err := tx.scanRow(insertView, []any{e.kind, view, nowMillis()}, &viewID); err != nil {
			return err
		}

		tx.stats.statements.Add(1) // Exec does not count its statement.
		_, err := tx.Exec(makeOneMark, e.kind, key, viewID, nowMillis())
		return err
	})
}

// Registering implements [durable.KeyRegistrar].
func (e engine) Registering(ctx context.Context, view string) (unfinished bool, err error) {
	err = e.readers.QueryRowContext(ctx, selectRegistering, e.kind, view).Scan(&unfinished)
	return unfinished, e.classifyLookup(err)
}

// Drop implements [durable.LogEngine]. It first removes the name from the view, so that the name can be registered
// again at once, as a new view. Then it deletes the checkpoints of all nameless views of the kind, which also finishes
// the work of an interrupted Drop.
func (e engine) Drop(ctx context.Context, view string) error {
	err := e.submitWrite(ctx, "", len(view), func(tx *tx) error {
		_, err := tx.execStmt(dropView, e.kind, view)
		return err
	})
	if err != nil {
		return err
	}

	return e.writeInPages(ctx, view, func(tx *tx) (bool, error) { return tx.dropPage(e.kind) })
}

// dropPage deletes one page of the checkpoints of a dropped view, and after the last page the view itself.
// It reports done only when it finds no dropped view, because there may be several.
func (t *tx) dropPage(kind string) (done bool, err error) {
	var viewID int64
	err = t.scanRow(selectDroppedView, []any{kind}, &viewID)
	if errors.Is(err, errConflict) { // There is no dropped view.
		return true, nil
	}
	if err != nil {
		return false, err
	}

	if _, err := t.execStmt(deleteSomeMarks, viewID, marksPerPage); err != nil {
		return false, err
	}

	var lastPage bool
	if err := t.scanRow(advanceView, []any{viewID, marksPerPage}, &lastPage); err != nil {
		return false, err
	}
	if lastPage {
		_, err = t.execStmt(deleteView, viewID)
	}
	return false, err
}
