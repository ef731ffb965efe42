// This test writes the fixture of a cleanup with the code of a release. In backends/sheets of its checkout, run
//
//	FIXTURE=/path/to/RELEASE-cleanup.jsonl go test -run Cleanup /path/to/generate_test.go /path/to/cleanup_test.go
//
// Only a process that has read the queue before a cleanup uses its record. So the fixture is the spreadsheet before the
// cleanup, and RELEASE-cleanup-batches.jsonl has the writes that the cleanup has sent.
package releases

import (
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
)

// The cleanup removes two transactions, discards a conflict and keeps the others.
func TestGenerateCleanup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, path := t.Context(), os.Getenv("FIXTURE")
		server := sheetstest.New(sheetstest.Options{TB: t})
		id := server.Create("book")

		config := sheets.Config{Tables: []sheets.Table{{Name: "Users", Key: "id", Columns: []string{"id", "name", "_version"}}}}
		queue := sheets.Open(must(server.Service(ctx)), id, config)
		defer queue.Close(ctx)
		check(queue.Initialize(ctx))

		insert := func(tx, key string) {
			task := sheets.Insert(tx+"-1", "Users", "id", sheets.Row{"id": key, "name": "x", "_version": 1})
			must(queue.Submit(ctx, sheets.Transaction{ID: tx, Tasks: []sheets.Task{task}}))
		}
		insert("oldest", "a")
		insert("old", "b")
		time.Sleep(8 * 24 * time.Hour)
		insert("kept", "c")
		insert("conflict", "a")
		insert("newer", "d")
		insert("newest", "e")
		time.Sleep(2 * time.Hour)
		write(path, server, id)

		var batches []byte
		server.SetFaults(func(c sheetstest.Call) sheetstest.Fault {
			if c.Write {
				batches = append(batches, c.Body...) // Each ends with a newline.
			}
			return sheetstest.Fault{}
		})
		must(queue.Cleanup(ctx, sheets.CleanupOptions{DiscardConflictsAfter: time.Hour}))
		check(os.WriteFile(strings.TrimSuffix(path, ".jsonl")+"-batches.jsonl", batches, 0o644))
	})
}
