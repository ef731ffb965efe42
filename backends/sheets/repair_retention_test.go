package sheets_test

import (
	"slices"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/internal/assert"
)

func withRetention(d time.Duration) func(*sheets.Config) {
	return func(c *sheets.Config) { c.Cleanup = &sheets.CleanupOptions{MinRetention: d} }
}

// retainForAMonth leaves a done and a failed transaction of ten days ago, in a program that keeps them for thirty.
func (w world) retainForAMonth() {
	q := w.process(withRetention(30 * 24 * time.Hour))
	assert.Must(w, q.Initialize(w.Context()))
	w.enqueue(q, insert("t1", "u1", "Ann"), insert("t2", "u1", "Again"))
	w.processAll(q)
	time.Sleep(10 * 24 * time.Hour)
}

func (w world) wantCleaned(retention time.Duration, want sheets.Cleaned) {
	w.Helper()
	got, err := w.process().Cleanup(w.Context(), sheets.CleanupOptions{MinRetention: retention})
	assert.Must(w, err)
	assert.Equal(w, got, want)
}

func TestCleanupDefaultsToTheStoredRetention(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.retainForAMonth()
		w.start()
		assert.Must(w, w.process(withRetention(0)).Initialize(w.Context()))
		w.wantCleaned(0, sheets.Cleaned{})

		time.Sleep(21 * 24 * time.Hour)
		w.wantCleaned(40*24*time.Hour, sheets.Cleaned{})
		w.wantCleaned(0, sheets.Cleaned{Removed: 1, Redacted: 1})
	})
}

func TestCleanupRefusesLessThanTheStoredRetention(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.retainForAMonth()
		_, err := w.process().Cleanup(w.Context(), sheets.CleanupOptions{MinRetention: 48 * time.Hour})
		w.wantError(err, sheets.CodeConfiguration, "720h")
		w.wantCleaned(720*time.Hour, sheets.Cleaned{})

		assert.Must(w, w.process(withRetention(48*time.Hour)).Initialize(w.Context()))
		w.wantCleaned(48*time.Hour, sheets.Cleaned{Removed: 1, Redacted: 1})
	})
}

func TestRunCleansUpAfterTheStoredRetention(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.retainForAMonth()
		runBriefly := func() {
			stop := w.keepRunning(w.process(withRetention(48 * time.Hour)))
			time.Sleep(3 * time.Minute)
			stop()
		}

		runBriefly()
		w.wantColumn(colTransaction, "t1", "t2")

		time.Sleep(21 * 24 * time.Hour)
		runBriefly()
		w.wantColumn(colTransaction, "t2")
	})
}

// A full spreadsheet has no room for another row of the meta sheet.
func TestAShortRetentionAddsNoRow(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		assert.Must(w, w.process(withRetention(48*time.Hour)).Initialize(w.Context()))
		stored := slices.ContainsFunc(w.server.Rows(w.id, metaTitle), func(row []any) bool { return row[0] == "retention" })
		assert.Equal(w, stored, false)
	})
}
