// Command payer is built with the previous release. It wires an outbox by hand, makes payments until it is killed, and
// prints their receipts as JSON. Its arguments are the connection string, the schema, "kind" or "table", and a key of
// configs.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/outbox"
)

const keys = 10

var configs = map[string]outbox.Config{
	"empty":  {},
	"cached": {CacheBytes: 16 << 20},
}

// These are stored like the types of internal/outboxtest, which a file outside the release cannot import.
type (
	payment struct {
		ID          string
		Cents, Call int
	}
	account struct{ Entries, Cents int }
	receipt struct {
		Payment payment
		After   account
	}
)

func book(a account, p payment) (account, receipt, error) {
	a = account{Entries: a.Entries + 1, Cents: a.Cents + p.Cents}
	return a, receipt{Payment: p, After: a}, nil
}

func main() {
	ctx := context.Background()
	connString, schema, store, config := os.Args[1], os.Args[2], os.Args[3], configs[os.Args[4]]
	db := must(postgres.Open(ctx, must(pgxpool.New(ctx, connString)), postgres.Config{Schema: schema}))

	var engine durable.Engine = db.Kind("test")
	if store == "table" {
		engine = must(postgres.OpenTable[receipt](ctx, db, "receipt", postgres.Table{Name: `"` + schema + `".receipt`, Key: "key", ID: "id"}))
	}

	table := outbox.OnEngine[receipt](engine)
	write := outbox.New(func(p payment) string { return p.ID }, book, config)
	lanes := ferry.PerKey(ferry.Config{Values: ferry.NoValues}, func(p payment) string { return fmt.Sprint(p.Call) }, write.Provide(table).Call)

	for key := range keys {
		go pay(ctx, lanes, key, config.CacheBytes == 0)
	}
	log.Fatal(outbox.NewSweeper(write, table).Run(ctx))
}

// pay shares every eighth ID with the test's replicas. If the program always queues for its keys, no call may fail.
func pay(ctx context.Context, lanes *ferry.Ferry[string, payment, outbox.Outcome[receipt]], key int, queues bool) {
	for n := 0; ; {
		id := fmt.Sprint("old", n)
		if n%8 == 0 {
			id = fmt.Sprint("all", n)
		}

		outcome, err := lanes.Submit(ctx, payment{ID: id, Cents: 1, Call: key})
		switch {
		case err == nil:
			fmt.Printf("%s\n", must(json.Marshal(outcome.Result.Row)))
			n++
		case queues || failure.IsPermanent(err):
			log.Fatal(err)
		default:
			log.Print(err)
		}
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}
