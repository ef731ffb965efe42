package sheets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// failedSync is the row of the meta sheet that says why the service does not take the writes of a
// table's sync. [Queue.Examine] writes nothing, so it could not find that out by itself.
type failedSync struct {
	// Synced is the checkpoint at that time. The row is obsolete once that has moved, because earlier
	// releases do not clear it.
	Synced int64  `json:"synced"`
	Since  string `json:"since,omitempty"`
	Reason string `json:"reason,omitempty"`
}

// failedSyncOf returns the failure that is on record for a table, and whether it still holds.
func failedSyncOf(meta *metaSheet, table string) (record failedSync, holds bool) {
	var state projectionState
	_, _ = meta.load(stateKey+table, &state) // A sync reports that.
	_, _ = meta.load(failedSyncKey+table, &record)
	holds = record.Reason != "" && record.Synced == state.Synced
	record.Synced = state.Synced
	return record, holds
}

// recordSync stores that a sync has failed with syncErr, or clears that after one that succeeded. It
// commits only if the record changes. If it cannot, the next sync tries again.
func (q *Queue) recordSync(ctx context.Context, table string, syncErr error, turn turnFunc) {
	failure, known := errors.AsType[*grid.Failure](syncErr)
	failed := batchFailed(syncErr) && known && failure.Kind != grid.Throttled
	if syncErr != nil && !failed {
		return
	}

	upToDate := func(st *state) bool {
		record, holds := failedSyncOf(st.meta, table)
		return failed && holds || !failed && record.Reason == ""
	}
	q.mu.Lock()
	last := q.last
	q.mu.Unlock()
	if last == nil && !failed || last != nil && upToDate(last) {
		return
	}

	_ = turn(ctx, new(bool), func(ctx context.Context) error {
		st, err := q.read(ctx)
		if err != nil || upToDate(st) {
			return err
		}

		record, _ := failedSyncOf(st.meta, table)
		record.Since, record.Reason = "", ""
		if failed {
			record.Since, record.Reason = isoTime(time.Now()), cmp.Or(failure.Cause, failure.Error())
		}
		_, err = q.commit(ctx, st, change{meta: map[string]string{failedSyncKey + table: jsonText(record)}})
		return err
	})
}

// failedSync reports a visible sheet whose syncs the service does not take.
func (e *examination) failedSync(meta *metaSheet, sheets sheetMapping) {
	record, holds := failedSyncOf(meta, sheets.Logical)
	shown := sheets.shown(e.tabs)
	if !holds || shown == nil {
		return
	}
	e.find(shown.Title, 0, fmt.Sprintf("syncs have failed since %s (%s)", record.Since, record.Reason),
		"remove the cause and sync again, or copy people's own columns elsewhere and delete the sheet: the next sync recreates it")
}

// maxImportCells is the size of a visible sheet up to which importing its edits delays writers by a few
// seconds at most. Each such sync reads both sheets in its turn, because its write must follow at once.
const maxImportCells = 10_000

const importSizeCure = "move old rows to another table, or turn the import off with OverwriteEdits"

// importSizeProblem returns why a visible sheet is too large to import its edits, or "".
func importSizeProblem(visible *grid.Tab) string {
	cells := (visible.Last() - 1) * visible.Width(1)
	if cells <= maxImportCells {
		return ""
	}
	return fmt.Sprintf("the sheet has %d cells, and importing the edits of more than %d keeps writers waiting", cells, maxImportCells)
}

// warnOfSize logs once that a visible sheet is too large to import its edits.
func (q *Queue) warnOfSize(ctx context.Context, visible *table) {
	problem := importSizeProblem(visible.tab)
	if problem == "" {
		return
	}
	if _, logged := q.warned.LoadOrStore(visible.name, true); !logged {
		slog.WarnContext(ctx, "sheets: "+problem+"; "+importSizeCure, "spreadsheet", q.id, "sheet", visible.tab.Title)
	}
}
