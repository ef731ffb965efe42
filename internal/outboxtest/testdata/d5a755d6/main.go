// Command fixture writes the records that outboxtest.ResumeD5a755d6 reads. ../generate.sh runs it with the code of
// release d5a755d6.
package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/goferry/goferry/internal/outboxtest"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/schedule"
)

type receipt = outboxtest.Receipt

var (
	ctx     = context.Background()
	errDown = errors.New("down")
)

func main() {
	dir := must(os.MkdirTemp("", "fixture"))
	defer os.RemoveAll(dir)

	save("outbox/testdata/d5a755d6.json", dumpTable())
	save("backends/sqlite/testdata/d5a755d6.sql", dumpSQLite(dir))
	save("backends/postgres/testdata/releases/d5a755d6/dump.sql", dumpPostgres())
	save("backends/mongodb/testdata/d5a755d6.jsonl", dumpMongoDB())
	save("backends/etcd/etcdtest/testdata/d5a755d6.txt", dumpEtcd(dir))
	save("backends/sheets/sheetstore/testdata/d5a755d6.json", dumpSheets())
}

// fill gives every key the same two batches. Only the second one meets faults.
func fill(table outbox.Table[receipt]) {
	const a, b, c = "a", `b/é"<`, "c"

	for _, key := range []struct {
		name   string
		window int
		second outbox.Table[receipt]
	}{
		{"settled", 0, table},
		{"waiting", 0, failingRows{table, []string{b, c}}},
		{"partial", 0, failingRows{table, []string{b}}},
		{"inserted", 0, neverSettling{table}},
		{"window-settled", 3, table},
		{"window-waiting", 3, failingRows{table, []string{b, c}}},
	} {
		write := outbox.New(outboxtest.Payment.Ident, outboxtest.Book, outbox.Config{Window: key.window, Retry: schedule.Recurs(0)})
		must(write.Provide(table).Call(ctx, key.name, []outboxtest.Payment{{ID: a, Cents: 100}}))
		must(write.Provide(key.second).Call(ctx, key.name, []outboxtest.Payment{{ID: b, Cents: 20}, {ID: c, Cents: -3}}))
	}
}

// failingRows is a table that does not insert the rows of ids.
type failingRows struct {
	outbox.Table[receipt]
	ids []string
}

func (f failingRows) Insert(ctx context.Context, key string, entries []outbox.Entry[receipt]) []error {
	errs := slices.Repeat([]error{errDown}, len(entries))
	for i, entry := range entries {
		if !slices.Contains(f.ids, entry.ID) {
			errs[i] = f.Table.Insert(ctx, key, entries[i:i+1])[0]
		}
	}
	return errs
}

// neverSettling is the table of a process that dies after it has inserted the rows.
type neverSettling struct{ outbox.Table[receipt] }

func (n neverSettling) Swap(ctx context.Context, key, token string, body []byte, pending bool) (string, error) {
	if !pending {
		return "", errDown
	}
	return n.Table.Swap(ctx, key, token, body, pending)
}

func save(name, text string) {
	path := filepath.Join(os.Args[1], name)
	must(0, os.MkdirAll(filepath.Dir(path), 0o755))
	must(0, os.WriteFile(path, []byte(text), 0o644))
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
