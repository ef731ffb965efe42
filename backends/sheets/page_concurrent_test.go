package sheets_test

import (
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/internal/assert"
)

// This is the scene of paging that the race detector gets, so it must also run under -short. Its goroutines share the
// scan, the positions, the measure and the sync of one table. A few rows are enough for that.
func TestALargeTableIsReadWrittenAndSyncedAtOnce(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		const rows = 20
		w.applied(w.paged(rows), update("first", nthKey(1), "y", 1))
		q := w.process(withSyncsInRun, unpaced)
		w.server.SetFaults(liveLatency)
		defer w.keepRunning(q)()

		var callers sync.WaitGroup
		for range 2 {
			callers.Go(func() {
				for range 2 {
					read, err := q.ReadCanonical(w.Context(), "Users")
					if err != nil || len(read) < rows {
						w.Errorf("got %d rows, %v, want at least %d", len(read), err, rows)
					}
				}
			})
		}
		callers.Go(func() {
			for _, tx := range []sheets.Transaction{insert("i", "new", "y"), remove("r", nthKey(2), "x", 1)} {
				assert.NoError(w, assert.Err(q.Submit(w.Context(), tx)))
			}
		})
		callers.Go(func() {
			time.Sleep(3 * time.Second)
			assert.NoError(w, q.ResyncProjection(w.Context(), "Users"))
		})
		callers.Wait()

		assert.Equal(w, q.ReadsInPages("Users"), true)
		assert.Must(w, q.SyncProjection(w.Context(), "Users"))
		w.wantSynced()
	})
}
