package sheets

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"time"
)

// This file warns of a job that relies on [Queue.Run], but exits after its writes. Its later runs are too short for a
// sync as well, so the visible sheets stay behind for ever. The warning is left to [Queue.Close], because a job may sync
// after it has stopped Run, or exit without stopping it.

// shortRunLimit is the time after which Run has normally synced, and begins its first cleanup.
const shortRunLimit = time.Minute

// shortRunWatch remembers what this process has done to keep the visible sheets current.
type shortRunWatch struct {
	mu        sync.Mutex
	began     time.Time       // guarded by mu: when the first Run with SyncSweeper began, or zero
	requested map[string]bool // guarded by mu: the tables whose sync a caller has asked for
	warning   sync.Once
}

func (w *shortRunWatch) noteRun() {
	w.mu.Lock()
	defer w.mu.Unlock()

	if w.began.IsZero() {
		w.began = time.Now()
	}
}

func (w *shortRunWatch) noteSync(table string) {
	w.mu.Lock()
	defer w.mu.Unlock()

	if w.requested == nil {
		w.requested = map[string]bool{}
	}
	w.requested[table] = true
}

// isNeglected reports whether table has been left to a Run that began only a moment ago. A table that a job has synced
// is not, although another job may have changed it since.
func (w *shortRunWatch) isNeglected(table string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()

	return !w.began.IsZero() && time.Since(w.began) < shortRunLimit && !w.requested[table]
}

// warnOfShortRun uses what the process already knows of the spreadsheet, and makes no request.
func (q *Queue) warnOfShortRun(ctx context.Context) {
	q.mu.Lock()
	st := q.previous
	q.mu.Unlock()
	if st == nil {
		return
	}

	var behind []string
	for _, table := range q.config.Tables {
		if q.shortRun.isNeglected(table.Name) && st.isBehind(table.Name) {
			behind = append(behind, table.Name)
		}
	}
	if len(behind) == 0 {
		return
	}

	q.shortRun.warning.Do(func() {
		slog.WarnContext(ctx, "sheets: Run has had no time to update the visible sheets; "+
			"a short job must call SyncProjection for each table, and Cleanup, before Close",
			"spreadsheet", q.id, "tables", strings.Join(behind, ", "))
	})
}
