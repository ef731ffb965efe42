package sqlite

import (
	"context"
	"errors"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/store/bundled"
)

// entriesPerPage is how many entries are trimmed or deleted in one transaction, so that other writes need
// not wait for all of them.
const entriesPerPage = 1000

// trimBounds says how far a log is to be trimmed, and how far its views allow that.
type trimBounds struct {
	logID       int64
	first       int64  // The offset at which the log begins.
	wanted      int64  // The requested new first offset, lowered so that the log keeps its last entry.
	slowestView string // The view that determines the field allowed, or "" if the log has no views.
	allowed     int64  // The lowest offset that a view has yet to project, or the length if there are no views.
}

// readTrimBounds returns the bounds for trimming a log's entries whose offsets are less than the parameter before. It
// returns errConflict if there is no such log.
func (t *tx) readTrimBounds(kind, key string, before int64) (trimBounds, error) {
	var b trimBounds
	err := t.scanRow(selectTrimBounds, []any{kind, key, before}, &b.logID, &b.first, &b.wanted, &b.slowestView, &b.allowed)
	return b, err
}

// TrimLog implements durable.LogEngine.
func (e engine) TrimLog(ctx context.Context, key string, before int64) (int64, string, error) {
	var first int64
	var lacking string
	err := e.writeInPages(ctx, key, func(tx *tx) (done bool, err error) {
		first, lacking, done, err = tx.trimPage(e.kind, key, before)
		return done, err
	})
	if err != nil {
		return 0, "", err // The write may still be running, and set first and lacking.
	}
	return first, lacking, nil
}

// trimPage removes the bodies of up to entriesPerPage entries whose offsets are less than the parameter before. first
// is the new first offset of the log. If a view still needs one of the entries to be trimmed, lacking is the name of
// that view. done reports that nothing more can be trimmed.
func (t *tx) trimPage(kind, key string, before int64) (first int64, lacking string, done bool, err error) {
	bounds, err := t.readTrimBounds(kind, key, before)
	if errors.Is(err, errConflict) { // There is no such log.
		return 0, "", true, nil
	}
	if err != nil {
		return 0, "", false, err
	}
	if bounds.wanted <= bounds.first {
		return bounds.first, "", true, nil
	}

	end := bounds.wanted
	if bounds.allowed < bounds.wanted {
		end = bounds.allowed
		lacking = bounds.slowestView
	}

	pageEnd := min(end, bounds.first+entriesPerPage)
	if pageEnd <= bounds.first {
		return bounds.first, lacking, true, nil
	}

	if _, err := t.execStmt(removeBodies, bounds.logID, bounds.first, pageEnd); err != nil {
		return 0, "", false, err
	}
	_, err = t.execStmt(advanceLog, bounds.logID, pageEnd)
	return pageEnd, lacking, pageEnd == end, err
}

// DeleteLog implements durable.LogEngine. It first detaches the log from its key, so that no read finds the log and the
// key may get a new one at once. Then it deletes the entries of all detached logs of the kind. It deletes those even if
// detaching ended in a conflict, so that a retry finishes an interrupted DeleteLog.
//
// If the log is short and no other is detached, a single write does all that.
func (e engine) DeleteLog(ctx context.Context, key string, fence backends.Fence) error {
	var done bool
	detachErr := e.submitWrite(ctx, key, 0, func(tx *tx) (err error) {
		if err := tx.execFenced(detachLog, e.kind, key, int64(fence)); err != nil {
			return err
		}

		done, err = tx.deleteShortLog(e.kind)
		return err
	})
	if detachErr == nil && done {
		return nil
	}
	if detachErr != nil && !errors.Is(detachErr, backends.ErrConflict) {
		return detachErr
	}

	err := e.writeInPages(ctx, "", func(tx *tx) (bool, error) { return tx.deletePage(e.kind) })
	if detachErr != nil {
		return detachErr
	}
	if err != nil {
		// The log is detached, so the error must not say that nothing was written.
		return &backends.Error{Class: backends.ErrUnknown, Err: err}
	}
	return nil
}

// deleteShortLog deletes a detached log of the kind if the first one that it finds is short. It reports done if no
// detached log remains.
func (t *tx) deleteShortLog(kind string) (done bool, err error) {
	var logID, first, length int64
	if err := t.scanRow(selectDetachedLog, []any{kind}, &logID, &first, &length); err != nil || length > bundled.ShortLog {
		return false, err
	}
	if _, err := t.deletePage(kind); err != nil {
		return false, err
	}

	err = t.scanRow(selectDetachedLog, []any{kind}, &logID, &first, &length)
	if errors.Is(err, errConflict) { // There is no detached log.
		return true, nil
	}
	return false, err
}

// deletePage deletes up to entriesPerPage entries of a log that DeleteLog has detached from its key, and after the last
// entries the log itself. It reports done only when it finds no detached log, because there may be several.
func (t *tx) deletePage(kind string) (done bool, err error) {
	var logID, first, length int64
	err = t.scanRow(selectDetachedLog, []any{kind}, &logID, &first, &length)
	if errors.Is(err, errConflict) { // There is no detached log.
		return true, nil
	}
	if err != nil {
		return false, err
	}

	pageEnd := first + entriesPerPage
	if _, err := t.execStmt(deleteEntries, logID, first, pageEnd); err != nil {
		return false, err
	}

	if pageEnd < length {
		_, err = t.execStmt(advanceLog, logID, pageEnd)
	} else {
		_, err = t.execStmt(deleteLogRow, logID)
	}
	return false, err
}
