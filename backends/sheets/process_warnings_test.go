package sheets_test

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

// duringRun calls f while q runs, and lets q run for four more minutes.
func (w world) duringRun(q *sheets.Queue, f func()) {
	ctx, stop := context.WithCancel(w.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = q.Run(ctx, nil) })
	defer running.Wait()
	defer stop()

	f()
	time.Sleep(4 * time.Minute)
}

func TestRunWarnsFromHalfFull(t *testing.T) {
	log := captureLog(t)
	one(t, func(w world) {
		q := w.start()
		assert.Must(w, w.batch(grid.AddTab(7, "Filler", 4900, 1000, false)))
		w.duringRun(q, func() {})
		assert.Equal(w, log.String(), "")

		assert.Must(w, w.batch(grid.AddRows(7, 100)))
		for _, cleanup := range []*sheets.CleanupOptions{nil, {}} {
			log.Reset()
			w.duringRun(w.process(func(c *sheets.Config) { c.Cleanup = cleanup }), func() {})
			assert.Equal(w, strings.Count(log.String(), "WARN"), 1)
			assert.Contains(w, log.String(), "filling up", "percent=50")
		}
	})
}

func TestRunWarnsOfFailuresButNotOfConflicts(t *testing.T) {
	log := captureLog(t)
	one(t, func(w world) {
		q := w.start()
		w.duringRun(q, func() {
			dependent := insert("dependent", "b", "B")
			dependent.DependsOn = "again"
			w.enqueue(q, insert("first", "a", "A"), insert("again", "a", "A"), dependent)
		})
		assert.Equal(w, w.status(q).Failed, 2)
		assert.Equal(w, log.String(), "")

		w.edit(func(e *sheetstest.Editor) { e.Tab(usersTitle).Protect() })
		w.duringRun(q, func() {
			for _, id := range []string{"one", "two"} {
				assert.Must(w, assert.Err(q.Submit(w.Context(), insert(id, "secret", "secret"))))
				time.Sleep(3 * time.Minute)
			}
		})
		assert.Equal(w, strings.Count(log.String(), "WARN"), 2)
		assert.Contains(w, log.String(), "failed=2 transaction=two code=sheet_protected")
		assert.NotContains(w, log.String(), "secret")
	})
}
