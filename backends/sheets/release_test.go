package sheets_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

// batch sends requests as another program would.
func (w world) batch(requests ...*sheetsv4.Request) error {
	service, err := w.server.Service(w.Context())
	assert.Must(w, err)
	_, err = service.Spreadsheets.BatchUpdate(w.id, &sheetsv4.BatchUpdateSpreadsheetRequest{Requests: requests}).Do()
	return err
}

// restore loads a fixture of testdata/releases.
func (w world) restore(release string) {
	text, err := os.ReadFile("testdata/releases/" + release + ".jsonl")
	assert.Must(w, err)
	var requests []*sheetsv4.Request
	id, at := int64(0), 0
	for line := range bytes.Lines(text) {
		if at++; line[0] != '{' {
			var row []any
			assert.Must(w, json.Unmarshal(line, &row))
			requests = append(requests, grid.Write(id, at, 0, [][]any{row}))
			continue
		}
		var sheet sheetsv4.Sheet
		assert.Must(w, json.Unmarshal(line, &sheet))
		id, at = sheet.Properties.SheetId, 0
		requests = append(requests, &sheetsv4.Request{AddSheet: &sheetsv4.AddSheetRequest{Properties: sheet.Properties}})
		for _, p := range sheet.ProtectedRanges {
			requests = append(requests, &sheetsv4.Request{AddProtectedRange: &sheetsv4.AddProtectedRangeRequest{ProtectedRange: p}})
		}
		for _, m := range sheet.DeveloperMetadata {
			requests = append(requests, &sheetsv4.Request{CreateDeveloperMetadata: &sheetsv4.CreateDeveloperMetadataRequest{DeveloperMetadata: m}})
		}
	}
	assert.Must(w, w.batch(requests...))
	time.Sleep(9 * 24 * time.Hour) // Past the timestamps of the fixture.
}

func TestSpreadsheetsOfEarlierReleases(t *testing.T) {
	t.Parallel()
	for release, discarded := range map[string]string{"38d6b10": "conflict", "38d6b10-swap": "conflict", "b655c3e": "discarded", "c609059": "discarded"} {
		t.Run(release, func(t *testing.T) {
			each(t, func(w world) {
				w.restore(release)
				q := w.process()
				for id, want := range map[string]string{
					"trimmed": "0 ", "done": "2 done", "deleted": "3 done", "failed": "4 failed (conflict)",
					"discarded": "5 failed (" + discarded + ")", "claimed": "6 pending", "pending": "7 pending",
				} {
					r, err := q.Lookup(w.Context(), id)
					if got := fmt.Sprint(r.Sequence, " ", r.Verdict); err != nil || got != want {
						w.Errorf("%s: got %s, %v, want %s", id, got, err, want)
					}
				}
				if r := w.enqueue(q, insert("done", "b", "<Bob>"), insert("new", "e", "Eve")); r[0].Sequence != 2 || r[1].Sequence != 8 {
					w.Errorf("got %+v, want a replay of sequence 2, and sequence 8", r)
				}
				w.processAll(q)
				assert.Must(w, q.Reset(w.Context(), "failed"))
				w.shown(q)
				for _, title := range []string{usersTitle, "Users"} {
					w.wantRows(title, "b|<Bob>|1", "c|Cyd|2", "d|Dee|1", "e|Eve|1")
				}
				assert.Must(w, q.Initialize(w.Context()))
				quiet()
				w.wantFindings(q)
				if s, err := q.ReadTaskQueueStatus(w.Context()); err != nil || s.Done != 6 || s.Tampered+s.Holes != 0 {
					w.Errorf("got %+v, %v, want 6 done and no damage", s, err)
				}
			})
		})
	}
}

func TestTwoProcessesConvertASwapFenceOnce(t *testing.T) {
	t.Parallel()
	for _, kind := range []sheetstest.Kind{sheetstest.None, sheetstest.CutAnswer, sheetstest.Late} {
		each(t, func(w world) {
			w.restore("38d6b10-swap")
			a, b := w.process(), w.process()
			w.server.Inject(sheetstest.OpBatchUpdate, 1, sheetstest.Fault{Before: func() { w.enqueue(b, people("e")...) }})
			w.server.Inject(sheetstest.OpBatchUpdate, 2, sheetstest.Fault{Kind: kind})
			assert.Must(w, a.Initialize(w.Context()))
			w.shown(a, people("f")...)
			w.wantRows("Users", "b|<Bob>|1", "c|Cy|1", "d|Dee|1", "e|E|1", "f|F|1")
			if epoch := w.server.Rows(w.id, fenceTitle)[1][2]; epoch != 2.0 {
				w.Errorf("epoch: got %v, want 2", epoch)
			}
		})
	}
}

// editMeta replaces text in a row of the meta sheet.
func (w world) editMeta(key, old, text string) {
	w.Helper()
	for i, row := range w.server.Rows(w.id, metaTitle) {
		if value := fmt.Sprint(row[1]); row[0] == key && strings.Contains(value, old) {
			w.edit(func(e *sheetstest.Editor) { e.Tab(metaTitle).Set(i, 1, strings.Replace(value, old, text, 1)) })
			return
		}
	}
	w.Fatalf("no meta row %s with %s", key, old)
}

func TestANewerFormatIsRefused(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		running := w.start()
		w.editMeta("format", `"version":1`, `"version":2`)
		w.server.ResetStats()
		for _, q := range []*sheets.Queue{running, w.process()} {
			_, submit := q.Submit(w.Context(), people("a")[0])
			_, read := q.ReadCanonical(w.Context(), "Users")
			_, examine := q.Examine(w.Context())
			for _, err := range []error{submit, read, examine, q.Initialize(w.Context()), q.RepairFence(w.Context())} {
				w.wantError(err, sheets.CodeConfiguration, "format version 2")
			}
		}
		if n := w.server.Stats()[sheetstest.OpBatchUpdate].Calls; n > 0 {
			t.Errorf("got %d writes, want none", n)
		}
	})
}
