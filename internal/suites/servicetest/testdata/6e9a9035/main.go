// Command fixture leaves stored commands, starts of views and a horizon in SQLite, PostgreSQL and MongoDB,
// and exits as in a crash. ../generate.sh runs it with the code of release 6e9a9035.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"slices"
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
	"github.com/goferry/goferry/internal/service/retention"
)

var ctx = context.Background()

func main() {
	pool := must(pgxpool.New(ctx, os.Getenv("DATABASE_URL")))
	must(0, postgres.Migrate(ctx, pool, postgres.Config{}))
	database := must(mongo.Connect(options.Client().ApplyURI(os.Getenv("MONGODB_URI")))).Database("fixture")
	must(0, mongodb.Migrate(ctx, database, mongodb.Config{}))

	var all sync.WaitGroup
	for _, db := range []goferry.DB{
		must(sqlite.Open(ctx, os.Args[1], sqlite.Config{})),
		must(postgres.Open(ctx, pool, postgres.Config{})),
		must(mongodb.Open(ctx, database, mongodb.Config{})),
	} {
		all.Go(func() {
			db := &hanging{db}
			writeHorizon(db)
			writeCommands(db)
			writeStarts(db)
			time.Sleep(10 * time.Second) // The deliveries get as far as they can.
		})
	}
	all.Wait()
}

// writeHorizon delivers a command, and lets retention measure that its sender will not repeat it.
func writeHorizon(db goferry.DB) {
	d := sums("stock")
	d.Retention = goferry.Retention{Entries: time.Second, IDs: time.Hour}
	stock := must(goferry.Open(context.WithValue(ctx, retention.HurryKey{}, 3600), db, d))
	sender := must(goferry.Open(ctx, db, orders()))

	must(sender.Submit(ctx, "old", "order", 1))
	must(0, sender.WaitIdle(ctx))
	must(stock.Submit(ctx, "old", "last", 2))
	for applied := time.Now().UnixMicro(); storedHorizon(db) <= applied; {
		time.Sleep(time.Second)
	}

	must(0, sender.Close(ctx))
	must(0, stock.Close(ctx))
}

// storedHorizon returns the oldest bound for the commands that stock gets from orders.
func storedHorizon(db goferry.DB) int64 {
	var head struct {
		State struct {
			Horizons map[string]struct{ Bounds [3]int64 }
		}
	}
	must(0, json.Unmarshal(must(db.Kind(retention.Namespace).ReadLog(ctx, "stock", nil)).State, &head))
	return head.State.Horizons["orders"].Bounds[0]
}

func writeCommands(db goferry.DB) {
	sender := must(goferry.Open(ctx, db, orders()))
	order := func(key, delay string) {
		must(sender.SubmitRequest(ctx, goferry.Request[int]{Key: key, ID: "order", Command: 1, Metadata: map[string]string{"delay": delay}}))
	}

	order("early", "")
	must(goferry.Open(ctx, db, sums("stock")))

	order("waiting", "24h")
	order("reused", "24h")
	for sender.Delete(ctx, "reused") != nil { // It fails until the timer is in its slot.
		time.Sleep(time.Second)
	}
	must(sender.Submit(ctx, "reused", "again", 7))

	order("unsent", "")
	must(sender.Submit(ctx, "unsent", "note", 2))
	order("unanswered", "")
	order("unscheduled", "24h")
	_, _ = sender.Submit(ctx, "refused", "order", -1)
}

// writeStarts leaves an entry on each side of the start of two views. Neither stores a command.
func writeStarts(db goferry.DB) {
	visits := must(goferry.Open(ctx, db, sums("visits")))
	must(visits.Submit(ctx, "visitor", "before", 1))
	time.Sleep(time.Second)

	start, d := time.Now(), sums("visits")
	d.Views = append(d.Views,
		goferry.Subscription("mail", func(context.Context, goferry.Entry[int]) error { return nil }).Since(start),
		goferry.Route("count", "stock", func(goferry.Entry[int]) []goferry.Send[int, int] { return nil }).Since(start))
	must(goferry.Open(ctx, db, d))
	must(visits.Submit(ctx, "visitor", "after", 2))
}

// hanging is a database on which chosen writes never start.
type hanging struct{ goferry.DB }

func (h *hanging) Kind(name string) durable.Kind { return engine{h.DB.Kind(name), name} }

type engine struct {
	durable.Kind
	name string
}

func (e engine) Unwrap() any { return e.Kind }

// Now replaces the server's clock, which is not set back.
func (engine) Now(context.Context) (time.Time, error) { return time.Now(), nil }

func (e engine) CommitLog(ctx context.Context, key string, fence backends.Fence, state []byte, added []durable.StoredEntry) (backends.Fence, []backends.Mark, error) {
	command := e.name == "stock" && slices.Contains([]string{"early", "unsent"}, key)
	reply := e.name == "orders" && fence != 0 && slices.Contains([]string{"unanswered", "refused"}, key)
	timer := bytes.Contains(added[0].Body, []byte(`"from":"unscheduled"`))
	if command || reply || timer {
		select {}
	}
	return e.Kind.CommitLog(ctx, key, fence, state, added)
}

func (e engine) MoveMark(ctx context.Context, key string, read backends.Mark, move backends.Move) (backends.Mark, error) {
	if e.name == "visits" {
		select {}
	}
	return e.Kind.MoveMark(ctx, key, read, move)
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
