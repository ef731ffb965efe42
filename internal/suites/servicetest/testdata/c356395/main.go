// Command fixture leaves unfinished work in SQLite, PostgreSQL and MongoDB, and exits as in a crash.
// ../generate.sh runs it with the code of release c356395.
package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/mongodb"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/backends/sqlite"
)

var ctx = context.Background()

func main() {
	pool := must(pgxpool.New(ctx, os.Getenv("DATABASE_URL")))
	database := must(mongo.Connect(options.Client().ApplyURI(os.Getenv("MONGODB_URI")))).Database("fixture")
	must(0, postgres.Migrate(ctx, pool, postgres.Config{}))
	must(0, mongodb.Migrate(ctx, database, mongodb.Config{}))
	var all sync.WaitGroup
	all.Go(func() { write(&hanging{must(sqlite.Open(ctx, os.Args[1], sqlite.Config{}))}) })
	all.Go(func() { write(&hanging{must(postgres.Open(ctx, pool, postgres.Config{}))}) })
	all.Go(func() { write(&hanging{must(mongodb.Open(ctx, database, mongodb.Config{}))}) })
	all.Wait()
}

func write(db goferry.DB) {
	stock, sender := must(goferry.Open(ctx, db, sums("stock"))), must(goferry.Open(ctx, db, orders()))
	must(stock.Submit(ctx, "deleted", "first", 5))
	must(0, stock.Delete(ctx, "deleted"))
	for key, delay := range map[string]string{
		"unsent": "", "unanswered": "", "refused": "", "answered": "", "fired": "1s", "fine": "100s", "coarse": "24h", "deleted": "24h", "scheduled": "24h",
	} {
		order := goferry.Request[int]{Key: key, ID: "order", Command: 1, Metadata: map[string]string{"delay": delay}}
		if key == "refused" {
			order.Command = -1
		}
		_, _ = sender.SubmitRequest(ctx, order)
	}

	d := sums("visits")
	visits := must(goferry.Open(ctx, db, d))
	for _, key := range []string{"forgotten", "trimmed", "unvisited"} {
		for n := range 3 {
			must(visits.Submit(ctx, key, fmt.Sprint(n), 1))
		}
		time.Sleep(6 * time.Second)
	}
	d.Retention = goferry.Retention{Entries: time.Second, IDs: 17 * time.Second}
	must(goferry.Open(ctx, db, d))
	time.Sleep(7 * time.Second) // The pass renews its lease once.
}

// hanging is a database on which chosen writes never start.
type hanging struct{ goferry.DB }

func (h *hanging) Kind(name string) durable.Kind {
	return engine{h.DB.Kind(name), name}
}

type engine struct {
	durable.Kind
	name string
}

func (e engine) Unwrap() any { return e.Kind }

func hangIf(condition bool) {
	if condition {
		select {}
	}
}

func (e engine) CommitLog(ctx context.Context, key string, fence backends.Fence, state []byte, added []durable.StoredEntry) (backends.Fence, []backends.Mark, error) {
	hangIf(e.name == "stock" && key == "unsent")
	hangIf(e.name == "orders" && fence != 0 && (key == "unanswered" || key == "refused"))
	return e.Kind.CommitLog(ctx, key, fence, state, added)
}

func (e engine) MoveMark(ctx context.Context, key string, read backends.Mark, move backends.Move) (backends.Mark, error) {
	hangIf(move.Shown > 0 && (key == "answered" || key == "scheduled" || strings.Contains(e.name, ".timers.")))
	return e.Kind.MoveMark(ctx, key, read, move)
}

func (e engine) ExpireLog(ctx context.Context, key string, entries []durable.StoredEntry) (string, error) {
	hangIf(key == "unvisited")
	return e.Kind.(durable.Expirer).ExpireLog(ctx, key, entries)
}

func (e engine) Identities(ctx context.Context, key string, from, to int64) ([]durable.StoredEntry, error) {
	return e.Kind.(durable.Expirer).Identities(ctx, key, from, to)
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
