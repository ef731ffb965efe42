package sheets_test

import (
	"bytes"
	"net/http"
	"os"
	"testing"

	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

// A running process follows the record of another release's cleanup, instead of reading the finished rows again.
func TestDetectableDuplicates_AProcessFollowsTheCleanupOfRelease39af6d8d(t *testing.T) {
	t.Parallel()
	batches, err := os.ReadFile("testdata/releases/39af6d8d-cleanup-batches.jsonl")
	assert.Must(t, err)

	withRecord := readsAfterCleanup(t, batches)
	without := readsAfterCleanup(t, bytes.ReplaceAll(batches, []byte("lastCleanup"), []byte("unknownRow")))
	if withRecord >= without {
		t.Errorf("got %d reads, want fewer than the %d without the record", withRecord, without)
	}
}

// readsAfterCleanup applies the batches of a cleanup beside a running process, and returns how many reads that process
// then needs to recognise a duplicate.
func readsAfterCleanup(t *testing.T, batches []byte) (reads int) {
	one(t, func(w world) {
		w.restore("39af6d8d-cleanup")
		q := w.process()
		assert.Equal(w, w.enqueue(q, insert("old", "b", "x"))[0].Sequence, 2)

		url := "https://sheets.invalid/v4/spreadsheets/" + w.id + ":batchUpdate" // The fake's client uses no network.
		for batch := range bytes.Lines(batches) {
			response, err := w.server.Client().Post(url, "application/json", bytes.NewReader(batch))
			assert.Must(w, err)
			assert.Must(w, response.Body.Close())
			assert.Equal(w, response.StatusCode, http.StatusOK)
		}
		w.wantColumn(colCode, "", "discarded", "", "")

		quiet()
		w.server.ResetStats()
		assert.Equal(w, w.enqueue(q, insert("kept", "c", "x"))[0].Sequence, 3)
		reads = w.server.Stats()[sheetstest.OpGet].Calls

		w.wantSameAsNew(q, "oldest", "old", "kept", "conflict", "newest")
		assert.Equal(w, w.status(q).Tampered, 0)
	})
	return reads
}
