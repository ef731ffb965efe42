// This test writes the fixture of a log table with the code of a release. In backends/sheets of its checkout, run
//
//	FIXTURE=/path/to/RELEASE-logtable.jsonl go test -run LogTable /path/to/generate_test.go /path/to/logtable_test.go
package releases

import (
	"os"
	"testing"
	"testing/synctest"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/backends/sheets/sheetstore"
)

// Two services write rows for the same two keys to one table.
func TestGenerateLogTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		server := sheetstest.New(sheetstest.Options{TB: t})
		id := server.Create("book")

		config := sheets.Config{Tables: []sheets.Table{sheetstore.LogTable("Notes", "text")}}
		queue := sheets.Open(must(server.Service(ctx)), id, config)
		defer queue.Close(ctx)
		check(queue.Initialize(ctx))
		db := sheetstore.New(queue)
		defer db.Close(ctx)

		for _, name := range []string{"orders", "reviews"} {
			decide := func(_ int, text string) ([]string, error) { return []string{text}, nil }
			d := goferry.Define(name, decide, func(count int, _ string) int { return count + 1 })
			d.Views = append(d.Views, sheetstore.Subscription(db, "Notes", func(e goferry.Entry[string]) sheets.Row {
				return sheets.Row{"text": e.Events[0]}
			}))

			service := must(goferry.Open(ctx, goferry.Memory(), d))
			for _, key := range []string{"ann", "bob"} {
				must(service.Submit(ctx, key, name, name+" of "+key))
				check(service.WaitIdle(ctx))
			}
			check(service.Close(ctx))
		}

		check(queue.SyncProjection(ctx, "Notes"))
		write(os.Getenv("FIXTURE"), server, id)
	})
}
