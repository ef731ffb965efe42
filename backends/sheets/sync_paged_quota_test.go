package sheets_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

// beforeAComparison returns a new process for a paged table. Its next sync is due, and will find a manual edit.
func (w world) beforeAComparison(quota int) *sheets.Queue {
	q := w.process(withSyncsInRun, func(c *sheets.Config) { c.Quota = quota })
	assert.Must(w, q.Initialize(w.Context()))
	w.typeRow(w.lastVisibleRow(), 1, "edited")
	w.applied(q, update("due", nthKey(2), "y", 1))
	time.Sleep(30 * time.Minute)
	return q
}

func (w world) lastVisibleRow() int { return len(w.server.Rows(w.id, "Users")) - 1 }

// timeUntilEditIsUndone waits for the sync that follows [world.beforeAComparison].
func (w world) timeUntilEditIsUndone() time.Duration {
	began, row := time.Now(), w.lastVisibleRow()
	for w.server.Rows(w.id, "Users")[row][1] == "edited" && time.Since(began) < 10*time.Minute {
		time.Sleep(5 * time.Second)
	}
	return time.Since(began)
}

func (w world) wantWithin(what string, took, limit time.Duration) {
	w.Helper()
	if took > limit {
		w.Errorf("%s took %v, want at most %v", what, took, limit)
	}
}

// keepReading reads a row again and again. stop returns the duration of the slowest read.
func (w world) keepReading(q *sheets.Queue, pause time.Duration) (stop func() time.Duration) {
	var slowest time.Duration
	cancel := w.background(func(ctx context.Context) {
		for ctx.Err() == nil {
			began := time.Now()
			_, err := q.ReadRows(w.Context(), sheets.Selection{Keys: map[string][]string{"Users": {nthKey(2)}}})
			assert.NoError(w, err)
			slowest = max(slowest, time.Since(began))
			time.Sleep(pause)
		}
	})

	return func() time.Duration {
		cancel()
		return slowest
	}
}

// Law LargeSheetsAreStillCompared: the caller uses 40 of the 42 reads a minute that Run leaves it, and never waits for
// one.
func TestTheComparisonOfRunLeavesCallersTheirQuota(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	one(t, func(w world) {
		w.paged(pagedRows)
		q := w.beforeAComparison(60)
		stopReading := w.keepReading(q, 1500*time.Millisecond)
		time.Sleep(time.Second)
		defer w.keepRunning(q)()

		w.wantWithin("the sync", w.timeUntilEditIsUndone(), 90*time.Second)
		w.wantWithin("the slowest read", stopReading(), 0)
	})
}

func TestARequestedSyncDoesNotYieldBehindThatOfRun(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	one(t, func(w world) {
		w.paged(pagedRows)
		q := w.beforeAComparison(60)
		defer w.keepReading(q, 0)()
		defer w.keepRunning(q)()
		time.Sleep(5 * time.Second)

		began := time.Now()
		assert.Must(w, q.SyncProjection(w.Context(), "Users"))
		w.wantWithin("the sync", time.Since(began), 35*time.Second)
		w.wantSynced()
	})
}

// withShortPages makes a paged table of which a comparison reads one sheet in many pages. The first page has only one
// row, which has the long text in that sheet.
func (w world) withShortPages(title, long string) {
	w.paged(pagedRows)
	w.edit(func(e *sheetstest.Editor) {
		e.Tab(title).Set(1, 1, long)
		e.Tab("Users").InsertRows(2, 500)
	})
}

// Law LargeSheetsAreStillCompared: callers use all the reads that they can get, so a row that has been read changes
// before each further page.
func TestTheComparisonOfRunEndsWhileRowsChange(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	one(t, func(w world) {
		w.withShortPages(usersTitle, strings.Repeat("m", 45_000))
		q := w.beforeAComparison(60)
		defer w.keepReading(q, 0)()
		defer w.keepReading(q, 0)()
		defer w.keepRunning(q)()
		stopWriting := w.background(func(ctx context.Context) {
			for i := 3; ctx.Err() == nil; i++ {
				assert.NoError(w, assert.Err(q.Submit(w.Context(), update(fmt.Sprint(i), nthKey(i), "y", 1))))
			}
		})

		w.wantWithin("the sync", w.timeUntilEditIsUndone(), 85*time.Second)
		stopWriting()

		assert.Must(w, q.SyncProjection(w.Context(), "Users"))
		findings, err := q.Examine(w.Context())
		if err != nil || len(findings) > 0 {
			w.Errorf("got %v, %v, want no findings", findings, err)
		}
	})
}

// Law LargeSheetsAreStillCompared: a caller uses all the reads that it can get. Those that are set aside here are too
// few for all pages in the five minutes that Run gives a sync.
func TestTheComparisonOfRunEndsWithALowQuota(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	one(t, func(w world) {
		w.withShortPages("Users", strings.Repeat("<", 45_000)) // JSON takes six bytes for each.
		q := w.beforeAComparison(40)
		defer w.keepReading(q, 0)()
		defer w.keepRunning(q)()

		w.wantWithin("the sync", w.timeUntilEditIsUndone(), 5*time.Minute)
	})
}
