// Command fixture leaves both texts of a handover, and the interval of retention, in SQLite, PostgreSQL and MongoDB.
// ../generate.sh runs it with the code of release 39af6d8d.
package main

import (
	"context"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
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
	"github.com/goferry/goferry/internal/pipeline/operator"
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
			db := &hostClock{db}
			writeOffer(db, "offered")
			writeOffer(db, "taken")
			takeOffer(db, "taken")
			writeInterval(db)
		})
	}
	all.Wait()
}

// writeOffer closes a process while another keeps writing its key. The closing process freezes once it has offered the
// key. Three entries stay pending.
func writeOffer(db goferry.DB, name string) {
	writer := must(goferry.Open(ctx, db, sums(name)))

	d := sums(name)
	d.Views = append(d.Views, goferry.BatchSubscription("mail", func(ctx context.Context, entries []goferry.Entry[int]) error {
		time.Sleep(400 * time.Millisecond)
		_, err := writer.Submit(ctx, "busy", fmt.Sprint("during ", entries[0].Offset), 1)
		return err
	}))

	process := &freezing{DB: db, stall: operator.Offered}
	closing := must(goferry.Open(ctx, process, d))
	must(closing.Submit(ctx, "busy", "first", 1))
	go closing.Close(ctx)
	process.awaitFreeze()

	must(writer.Submit(ctx, "busy", "later", 1))
	must(writer.Submit(ctx, "busy", "last", 1))
	must(0, writer.Close(ctx))
}

// takeOffer starts a process that freezes once it has taken the key.
func takeOffer(db goferry.DB, name string) {
	d := sums(name)
	d.Views = append(d.Views, goferry.BatchSubscription("mail", func(context.Context, []goferry.Entry[int]) error { return nil }))

	process := &freezing{DB: db, stall: operator.Taken}
	must(goferry.Open(ctx, process, d))
	process.awaitFreeze()
}

// writeInterval runs one pass of a policy whose passes are an hour apart.
func writeInterval(db goferry.DB) {
	d := sums("visits")
	d.Retention = goferry.Retention{Entries: 8 * time.Hour, IDs: 8 * time.Hour}

	service := must(goferry.Open(ctx, db, d))
	must(service.Submit(ctx, "visitor", "first", 1))
	must(0, service.Close(ctx)) // Close waits for the pass.
}

// freezing is a database whose writes of checkpoints hang once one of them has stored stall.
type freezing struct {
	goferry.DB
	stall  string
	frozen atomic.Bool
}

func (f *freezing) Kind(name string) durable.Kind { return freezingEngine{f.DB.Kind(name), f} }

func (f *freezing) awaitFreeze() {
	for !f.frozen.Load() {
		time.Sleep(10 * time.Millisecond)
	}
}

type freezingEngine struct {
	durable.Kind
	db *freezing
}

func (e freezingEngine) Unwrap() any { return e.Kind }

func (e freezingEngine) MoveMark(ctx context.Context, key string, read backends.Mark, move backends.Move) (backends.Mark, error) {
	if !e.db.frozen.Load() {
		mark, err := e.Kind.MoveMark(ctx, key, read, move)
		if err != nil || move.Stall != e.db.stall {
			return mark, err
		}
		e.db.frozen.Store(true)
	}
	select {}
}

// hostClock is a database that tells the time of this program, because the server's clock is not set back.
type hostClock struct{ goferry.DB }

func (h *hostClock) Kind(name string) durable.Kind { return engine{h.DB.Kind(name)} }

type engine struct{ durable.Kind }

func (e engine) Unwrap() any { return e.Kind }

func (engine) Now(context.Context) (time.Time, error) { return time.Now(), nil }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
