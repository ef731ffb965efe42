package sheets_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

// refuseWith refuses the last request of a batch that has all of texts.
func refuseWith(reason string, texts ...string) func([]byte) string {
	return func(body []byte) string {
		var batch struct{ Requests []json.RawMessage }
		_ = json.Unmarshal(body, &batch)
		for i, r := range slices.Backward(batch.Requests) {
			if !slices.ContainsFunc(texts, func(text string) bool { return !bytes.Contains(r, []byte(text)) }) {
				return fmt.Sprintf("Invalid requests[%d].updateCells: %s", i, reason)
			}
		}
		return ""
	}
}

// A refusal names the request, its sheet and the reason, and no value however the service quotes it.
func TestRefusalsAreExplained_TheCauseIsNamed(t *testing.T) {
	t.Parallel()
	for reason, want := range map[string]string{
		"You can't write to a typed column.":  "You can't write to a typed column",
		`The value "sec..." is not allowed.`:  "The value",
		"The value 'SECRET' is not allowed.":  "The value",
		"The value secret is not allowed.":    "The value * is not allowed",
		"Invalid input: c2VjcmV0 (TYPE_TEXT)": "Invalid input",

		"GridCoordinate.rowIndex[5] is after last row in grid[4]": "GridCoordinate.rowIndex[5] is after last row in grid[4]",
		"The value at[SECRET] is not allowed.":                    "The value at",
		"The value [5550100] is not allowed.":                     "The value",
	} {
		inLive(t, func(l live) {
			q := l.open(l.id, sheets.Config{Tables: []sheets.Table{users}})
			assert.Must(l, q.Initialize(l.Context()))
			l.enqueue(q, insert("t", "u1", "secret"))
			l.processAll(q)

			l.refusal = refuseWith(reason, "secret")
			e := l.wantCode(q.SyncProjection(l.Context(), "Users"), sheets.CodeInternalError)
			if e.Sheet != "Users" || !strings.HasSuffix(e.Detail, "(updateCells from A2): "+want) || strings.Contains(strings.ToLower(e.Error()), "sec") {
				t.Errorf("got %v, want the sheet, the request and %q", e, want)
			}
			l.wantFinding("Users: syncs have failed", want)

			l.refusal = nil
			assert.Must(l, q.SyncProjection(l.Context(), "Users"))
			l.wantFindings(q)
		})
	}
}

func TestARefusedTransactionKeepsTheReason(t *testing.T) {
	t.Parallel()
	inLive(t, func(l live) {
		q := l.open(l.id, sheets.Config{Tables: []sheets.Table{users}, MaxAttempts: 1})
		assert.Must(l, q.Initialize(l.Context()))
		l.refusal = refuseWith("The column is typed.", `"secret"`)
		l.enqueue(q, insert("t", "a", "secret"))
		l.processAll(q)
		if got := l.queueRows(colMessage)[0]; !strings.HasSuffix(got, "(updateCells from A2): The column is typed") {
			t.Errorf("got %q, want the request and the reason", got)
		}
	})
}

// Whatever the service refuses for ever, each operation ends with a definite error, and the queue
// works again afterwards.
func TestRefusalsAreExplained_APermanentRefusalIsNeverUnknown(t *testing.T) {
	t.Parallel()
	everyWrite := func(message string) func(live) {
		return func(l live) { l.refusal = func([]byte) string { return message } }
	}
	tests := []struct {
		name, want string
		refuse     func(live)
	}{
		{"the file", "too large to continue editing", everyWrite("This document is too large to continue editing.")},
		{"the fence", "storage limit", everyWrite("Invalid requests[0].createDeveloperMetadata: It would exceed the storage limit.")},
		{"a later request", "not possible", everyWrite("Invalid requests[1].deleteDimension: It is not possible.")},
		{"all but probes", "HTTP status 500", func(l live) {
			l.failIf(sheetstest.Internal, func(c sheetstest.Call) bool { return bytes.Contains(c.Body, []byte(`{"stringValue":"fence"}`)) })
		}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			inLive(t, func(l live) {
				q := l.open(l.id, sheets.Config{Tables: []sheets.Table{users}})
				assert.Must(l, q.Initialize(l.Context()))
				l.enqueue(q, insert("done", "a", "A"), update("failed", "none", "x", 1))
				l.processAll(q)
				l.enqueue(q, people("b")...)

				tt.refuse(l)
				for name, call := range map[string]func() error{
					"Submit":  func() error { _, err := q.Submit(l.Context(), people("c")[0]); return err },
					"Enqueue": func() error { _, err := q.EnqueueTasks(l.Context(), people("d"), sheets.EnqueueOptions{}); return err },
					"Sync":    func() error { return q.SyncProjection(l.Context(), "Users") },
					"Discard": func() error { return q.Discard(l.Context(), "failed") },
				} {
					if got := fmt.Sprint(call()); !strings.Contains(got, tt.want) || strings.Contains(got, "unknown") {
						t.Errorf("%s: got %s, want a definite error with %q", name, got, tt.want)
					}
				}

				p, err := q.ProcessTaskQueue(l.Context(), sheets.ProcessOptions{})
				if waits := err == nil && p.Waiting["t-b"] != nil; !waits && !strings.Contains(fmt.Sprint(err), tt.want) {
					t.Errorf("got %+v, %v, want the transaction to wait, or an error with %q", p, err, tt.want)
				}

				l.refusal = nil
				l.server.SetFaults(nil)
				l.shown(q)
				l.wantRows("Users", "a|A|1", "b|B|1")
			})
		})
	}
}

// If an earlier copy of a write may have been applied, a later refusal proves nothing.
func TestRefusalsAreExplained_ARefusedRetryStaysUnknown(t *testing.T) {
	t.Parallel()
	inLive(t, func(l live) {
		q := l.open(l.id, sheets.Config{Tables: []sheets.Table{users}})
		assert.Must(l, q.Initialize(l.Context()))
		l.beforeWrite(sheetstest.Late, func() { l.refusal = func([]byte) string { return "This document is too large." } })
		_, err := q.EnqueueTasks(l.Context(), people("a"), sheets.EnqueueOptions{})
		l.wantError(err, sheets.CodeUnknownOutcome, "too large")
	})
}

func TestA403NamesTheAddress(t *testing.T) {
	key := filepath.Join(t.TempDir(), "key.json") // Not parallel, because it changes the environment.
	if err := os.WriteFile(key, []byte(`{"client_email": "file@example.com"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct{ file, account, want string }{
		{key, "given@example.com", `share the spreadsheet with "given@example.com"`},
		{key, "", `GOOGLE_APPLICATION_CREDENTIALS belongs to "file@example.com"`},
		{key + ".missing", "", "the account's email address"},
	} {
		t.Setenv("GOOGLE_APPLICATION_CREDENTIALS", tt.file)
		one(t, func(w world) {
			for _, op := range []sheetstest.Op{sheetstest.OpGet, sheetstest.OpBatchUpdate} {
				w.server.Inject(op, 1, sheetstest.Fault{Kind: sheetstest.Forbidden})
				q := w.process(func(c *sheets.Config) { c.Account = tt.account })
				w.wantError(q.Initialize(w.Context()), sheets.CodeConfiguration, tt.want)
			}
		})
	}
}
