package sqlite

import (
	"context"
	"slices"

	"github.com/goferry/goferry/backends"
)

// renewMark gives a checkpoint a new fence: kind, key, view, fence.
const renewMark = `UPDATE mark SET fence = fence + 1
	WHERE log = (SELECT id FROM log WHERE kind = ?1 AND key = ?2) AND view = (SELECT id FROM log_view WHERE kind = ?1 AND name = ?3) AND fence = ?4`

// RepairView runs write while it holds the write lock. It compares the checkpoint's fence with the
// one that readers see: an earlier write of the same group may have added rows that they cannot.
func (e engine) RepairView(ctx context.Context, key, view string, write func(ctx context.Context, tx any) error) error {
	guarded := e.guard(ctx, key, view, write)
	return e.do(ctx, key, len(view), func(tx *tx) error {
		visible, err := e.ReadLog(ctx, key, nil)
		if err != nil {
			return &backends.Error{Class: backends.ErrRefused, Err: err}
		}
		i := slices.IndexFunc(visible.Marks, func(m backends.Mark) bool { return m.View == view })
		if i < 0 {
			return errConflict
		}
		result, err := tx.Exec(renewMark, e.kind, key, view, int64(visible.Marks[i].Fence))
		if err != nil {
			return err
		}
		if n, _ := result.RowsAffected(); n == 0 { // The driver always knows the count.
			return errConflict
		}
		return guarded.run(tx)
	}, guarded)
}
