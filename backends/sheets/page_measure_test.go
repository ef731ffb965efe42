// These tests are long and use one goroutine, so the race detector would find nothing in them.

//go:build !race

package sheets_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

// pagesOfARead reads the whole table, and returns how many requests that took before the closing one.
func (w world) pagesOfARead(q *sheets.Queue) int {
	w.Helper()
	assert.Must(w, assert.Err(q.ReadPending(w.Context(), "Users"))) // The read then knows a recent state.

	w.server.ResetStats()
	read, err := q.ReadRows(w.Context(), sheets.Selection{Tables: []string{"Users"}})
	assert.Must(w, err)
	w.wantCanonical(read["Users"].Rows)
	return w.server.Stats()[sheetstest.OpGet].Calls - 1
}

func TestTheSizeOfRowsIsRememberedForSomeMinutes(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	one(t, func(w world) {
		w.paged(pagedRows)
		q := w.process(unpaced)

		onlyKeys := sheets.Selection{Tables: []string{"Users"}, Columns: map[string][]string{"Users": {}}}
		assert.Must(w, assert.Err(q.ReadRows(w.Context(), onlyKeys)))
		assert.Equal(w, w.pagesOfARead(q), 2)
		assert.Equal(w, w.pagesOfARead(q), 1)

		time.Sleep(4 * time.Minute)
		assert.Equal(w, w.pagesOfARead(q), 1)
		time.Sleep(6 * time.Minute)
		assert.Equal(w, w.pagesOfARead(q), 2)
	})
}

func TestTheSizeOfRowsIsForgottenOnceManyMayHaveGrown(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	for changed, pages := range map[int]int{500: 1, 501: 2} {
		subtest(t, fmt.Sprint(changed), one, func(w world) {
			other, q := w.paged(pagedRows), w.process(unpaced)
			w.pagesOfARead(q)

			var updates []sheets.Transaction
			for i := range changed {
				updates = append(updates, update(fmt.Sprint(i), nthKey(1+i), "longer", 1))
			}
			w.applied(other, updates...)
			time.Sleep(5 * time.Second)

			assert.Equal(w, w.pagesOfARead(q), pages)
		})
	}
}

// The last rows that a read sees are short, but the first 600 do not fit a page.
func TestLongRowsAtTheTopKeepTheFirstPageShort(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	one(t, func(w world) {
		w.paged(pagedRows)
		w.editTable(func(tab *sheetstest.TabEditor) {
			for i := range 600 {
				tab.Set(1+i, 1, strings.Repeat("m", 6000))
			}
		})

		q := w.process(unpaced)
		w.pagesOfARead(q)
		assert.Equal(w, w.pagesOfARead(q), 2)
	})
}
