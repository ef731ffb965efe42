package sheets_test

import (
	"context"
	"fmt"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

// pagedRows is a little more than the first page, which has 500.
const pagedRows = 620

func nthKey(i int) string { return fmt.Sprintf("k%05d", i) }

// paged returns a queue whose table has n rows in both sheets. Blank rows below them make the sheets large,
// which costs the fake little.
func (w world) paged(n int) *sheets.Queue {
	q := w.start()
	w.edit(func(e *sheetstest.Editor) {
		for _, title := range []string{usersTitle, "Users"} {
			tab := e.Tab(title)
			tab.InsertRows(1, 12_000)
			for i := 1; i <= n; i++ {
				tab.SetRow(i, 0, nthKey(i), "x", 1)
			}
		}
	})
	return q
}

func (w world) applied(q *sheets.Queue, txs ...sheets.Transaction) {
	w.Helper()
	w.enqueue(q, txs...)
	assert.Equal(w, w.processAll(q).Done, len(txs))
}

func withSyncsInRun(c *sheets.Config) { c.Sync = sheets.SyncSweeper }

func (w world) keepRunning(q *sheets.Queue) (stop func()) {
	return w.background(func(ctx context.Context) { _ = q.Run(ctx, nil) })
}
