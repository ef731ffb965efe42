// This test writes a fixture with the code of a release. In backends/sheets of its checkout, run
//
//	FIXTURE=/path/to/RELEASE.jsonl go test /path/to/generate_test.go
//
// A file name that contains "swap" selects the swap fence of 38d6b10. Each sheet is one line with its
// properties, protection and metadata, followed by one line per row.
package releases

import (
	"context"
	"encoding/json"
	"os"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

func TestGenerate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, path := t.Context(), os.Getenv("FIXTURE")
		server := sheetstest.New(sheetstest.Options{TB: t})
		id, service := server.Create("book"), must(server.Service(ctx))
		config := sheets.Config{Tables: []sheets.Table{{Name: "Users", Key: "id", Columns: []string{"id", "name", "_version"}}}}
		if strings.Contains(path, "swap") {
			reflect.ValueOf(&config).Elem().FieldByName("Fence").SetInt(1)
		}
		q := sheets.Open(service, id, config)
		defer q.Close(ctx)
		check(q.Initialize(ctx))
		row := func(key, name string, version int) sheets.Row {
			return sheets.Row{"id": key, "name": name, "_version": version}
		}
		enqueue := func(process bool, task sheets.Task) {
			tx := sheets.Transaction{ID: strings.TrimSuffix(task.ID, "-1"), Tasks: []sheets.Task{task}}
			must(q.EnqueueTasks(ctx, []sheets.Transaction{tx}, sheets.EnqueueOptions{Process: process}))
		}
		enqueue(true, sheets.Insert("trimmed-1", "Users", "id", row("a", "Ann", 1)))
		time.Sleep(8 * 24 * time.Hour)
		must(q.Cleanup(ctx, sheets.CleanupOptions{}))
		enqueue(true, sheets.Insert("done-1", "Users", "id", row("b", "<Bob>", 1)))
		check(q.SyncProjection(ctx, "Users"))
		enqueue(true, sheets.Delete("deleted-1", "Users", "id", 1, row("a", "Ann", 1)))
		enqueue(true, sheets.Update("failed-1", "Users", "id", 1, row("c", "Cyd", 2)))
		enqueue(true, sheets.Insert("discarded-1", "Users", "id", row("b", "Bea", 1)))
		check(q.Discard(ctx, "discarded"))
		enqueue(false, sheets.Insert("claimed-1", "Users", "id", row("c", "Cy", 1)))
		server.Inject(sheetstest.OpBatchUpdate, 2, sheetstest.Fault{Kind: sheetstest.HangUnapplied})
		crash, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		_, _ = q.ProcessTaskQueue(crash, sheets.ProcessOptions{})
		enqueue(false, sheets.Insert("pending-1", "Users", "id", row("d", "Dee", 1)))

		write(path, server, id)
	})
}

// write stores the sheets of a spreadsheet in a file, except the empty one that it was created with.
func write(path string, server *sheetstest.Server, id string) {
	service := must(server.Service(context.Background()))
	file := must(os.Create(path))
	out := json.NewEncoder(file)
	for _, sheet := range must(service.Spreadsheets.Get(id).Do()).Sheets[1:] {
		check(out.Encode(sheet))
		for _, row := range server.Rows(id, sheet.Properties.Title) {
			check(out.Encode(row))
		}
	}
	check(file.Close())
}
