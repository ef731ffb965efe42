package sheets_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
)

func TestDiscardAllTakesFewCalls(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ failed, between, writes int }{{100, 0, 1}, {120, 9, 2}} { // A read names 100 ranges.
		if tt.between > 0 && testing.Short() {
			continue
		}
		one(t, func(w world) {
			var txs []sheets.Transaction
			var ids []string
			for i := range tt.failed {
				ids = append(ids, fmt.Sprint("failed", i))
				txs = append(txs, update(ids[i], "nobody", "secret", 1))
				for j := range tt.between {
					txs = append(txs, people(fmt.Sprint(i, "-", j))...)
				}
			}
			q := w.start()
			for ; len(txs) > 0; txs = txs[min(600, len(txs)):] {
				w.enqueue(q, txs[:min(600, len(txs))]...)
			}
			w.processAll(q)

			n, err := q.DiscardAll(w.Context(), []string{ids[0], "unknown"})
			if e := w.wantCode(err, sheets.CodeInvalidTask); n != 0 || e.Transaction != "unknown" || !e.NotWritten() {
				t.Errorf("got %d, %v, want nothing discarded", n, err)
			}

			w.server.ResetStats()
			n, err = w.process().DiscardAll(w.Context(), append(ids, ids[len(ids)-1]))
			stats := w.server.Stats()
			if err != nil || n != tt.failed+1 || stats[sheetstest.OpBatchUpdate].Calls != tt.writes || stats[sheetstest.OpGet].Calls > 4*tt.writes {
				t.Errorf("got %d, %v by %+v, want all by %d writes", n, err, stats, tt.writes)
			}
			if status := w.status(q); status.State != sheets.StateProcessed || status.Discarded != tt.failed || status.Tampered > 0 {
				t.Errorf("got %+v, want %d discarded", status, tt.failed)
			}
		})
	}
}

func TestCleanupDiscardsConflictsOnRequest(t *testing.T) {
	t.Parallel()
	each(t, func(w world) {
		q, observer := w.start(), w.process()
		dependent := insert("dependent", "b", "B")
		dependent.DependsOn = "again"
		w.enqueue(q, insert("first", "ann@example.com", "Ann"), insert("again", "ann@example.com", "Ann"), dependent)
		w.processAll(q)

		cleanup := func(after time.Duration, opts sheets.CleanupOptions, want sheets.Cleaned, failed int) {
			w.Helper()
			time.Sleep(after)
			got, err := q.Cleanup(w.Context(), opts)
			quiet()
			if status := w.status(observer); err != nil || got != want || status.Failed != failed {
				w.Errorf("got %+v, %v and %d failed, want %+v and %d", got, err, status.Failed, want, failed)
			}
		}
		hourly := sheets.CleanupOptions{DiscardConflictsAfter: time.Hour}
		cleanup(time.Minute, hourly, sheets.Cleaned{}, 2)
		cleanup(24*time.Hour, sheets.CleanupOptions{}, sheets.Cleaned{}, 2)
		cleanup(0, hourly, sheets.Cleaned{Redacted: 1}, 1) // Other failures stay.
		w.wantColumn(colCode, "", "discarded", "dependency_failed")

		cleanup(6*24*time.Hour, hourly, sheets.Cleaned{Removed: 2, Redacted: 1}, 1)
		if cells := fmt.Sprint(w.server.Rows(w.id, queueTitle)); strings.Contains(cells, "ann@") {
			w.Errorf("the queue still has the address: %s", cells)
		}

		_, err := q.Cleanup(w.Context(), sheets.CleanupOptions{DiscardConflictsAfter: -1})
		w.wantCode(err, sheets.CodeConfiguration)
	})
}
