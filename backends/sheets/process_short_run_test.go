package sheets_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/internal/assert"
)

func TestCloseWarnsOfAJobThatLeavesItsSheetsBehind(t *testing.T) {
	write := func(w world, q *sheets.Queue, id string) { assert.Value(q.Submit(w.Context(), insert(id, id, "A"))) }

	tests := map[string]struct {
		job      func(w world, q *sheets.Queue, stopRun func())
		warnings int
	}{
		"exits after a write": {warnings: 1, job: func(w world, q *sheets.Queue, stopRun func()) {
			write(w, q, "a")
			stopRun()
		}},
		"syncs another table and leaves Run running": {warnings: 1, job: func(w world, q *sheets.Queue, _ func()) {
			write(w, q, "a")
			assert.Must(w, q.SyncProjection(w.Context(), "Orders"))
		}},
		"writes nothing": {job: func(world, *sheets.Queue, func()) {}},
		"waits for Run": {job: func(w world, q *sheets.Queue, _ func()) {
			write(w, q, "a")
			time.Sleep(45 * time.Second)
		}},
		"is a server that shuts down": {job: func(w world, q *sheets.Queue, stopRun func()) {
			quiet()
			stopRun()
			write(w, q, "a")
		}},
		"syncs before another job writes": {job: func(w world, q *sheets.Queue, stopRun func()) {
			write(w, q, "a")
			stopRun()
			assert.Must(w, q.SyncProjection(w.Context(), "Users"))
			write(w, w.process(), "b")
			assert.Value(q.Cleanup(w.Context(), sheets.CleanupOptions{}))
		}},
	}

	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			log := captureLog(t)
			one(t, func(w world) {
				w.start()
				q := w.process(unpaced, func(c *sheets.Config) { c.Sync = sheets.SyncSweeper })
				ctx, stopRun := context.WithCancel(w.Context())
				defer stopRun()
				go func() { _ = q.Run(ctx, nil) }()
				time.Sleep(time.Second)

				test.job(w, q, stopRun)
				assert.Must(w, q.Close(w.Context()))
			})

			assert.Equal(t, strings.Count(log.String(), "a short job must"), test.warnings)
			assert.Equal(t, strings.Count(log.String(), "tables=Users\n"), test.warnings)
		})
	}
}
