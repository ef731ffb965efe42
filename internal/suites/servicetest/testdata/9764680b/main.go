// Command fixture leaves every kind of fact, and entries with the field "unused", in SQLite, PostgreSQL and MongoDB.
// ../generate.sh runs it with the code of release 9764680b.
package main

import (
	"context"
	"errors"
	"os"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/goferry/goferry"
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
			db := &hostClock{db}
			writeRemovedKey(db)
			dropRoute(db, "orders", "reserve")
			writeResumedRoute(db)
			writeUnusedKey(db)
			writeAwaitedKey(db)
		})
	}
	all.Wait()
}

// writeRemovedKey delivers a command, and lets retention remove its destination together with the command's ID.
func writeRemovedKey(db goferry.DB) {
	hurried := context.WithValue(ctx, retention.HurryKey{}, 3600)
	stock := must(goferry.Open(hurried, db, removing("stock", time.Second)))
	sender := must(goferry.Open(ctx, db, orders()))

	must(sender.Submit(ctx, "removed", "order", 1))
	must(0, sender.WaitIdle(ctx))
	for must(db.Kind("stock").ReadLog(ctx, "removed", nil)).Fence != 0 {
		time.Sleep(time.Second)
	}

	must(0, sender.Close(ctx))
	must(0, stock.Close(ctx))
}

// writeResumedRoute drops a route and adds it again. A build without the route then commits an entry.
func writeResumedRoute(db goferry.DB) {
	run(db, forwarding("visits", "stock"))
	dropRoute(db, "visits", "forward")
	run(db, forwarding("visits", "stock"))
	run(db, sums("visits"), request{Key: "visitor", ID: "visit", Command: 2})
}

// writeUnusedKey leaves a finished key, an unused one, and one that is in the zero state although it was used.
func writeUnusedKey(db goferry.DB) {
	run(db, removing("tickets", time.Hour),
		request{Key: "finished", ID: "first", Command: 1},
		request{Key: "unused", ID: "first", Command: -1},
		request{Key: "unused", ID: "second", Command: -1},
		request{Key: "used", ID: "first", Command: 0},
		request{Key: "used", ID: "second", Command: -1})
}

// writeAwaitedKey leaves a finished key, and an earlier command for it that is not delivered. No retention pass
// follows, so only a fact names the sender.
func writeAwaitedKey(db goferry.DB) {
	time.Sleep(5 * time.Second) // The keys of writeUnusedKey expire before the command is sent.
	run(db, forwarding("desk", "tickets"), request{Key: "awaited", ID: "late", Command: 2})
	run(db, sums("tickets"), request{Key: "awaited", ID: "first", Command: 1})
}

// removing defines a service whose keys are finished once their sum is positive.
func removing(name string, age time.Duration) goferry.Definition[int, int, int] {
	d := sums(name)
	d.Retention = goferry.Retention{Entries: age, IDs: age}
	d.Finished = func(sum int) bool { return sum > 0 }
	return d
}

// forwarding defines a service that sends each command to the same key of destination.
func forwarding(name, destination string) goferry.Definition[int, int, int] {
	d := sums(name)
	d.Views = append(d.Views, goferry.Route("forward", destination, func(e goferry.Entry[int]) []goferry.Send[int, int] {
		return []goferry.Send[int, int]{{To: e.Key, Command: e.Command.(int)}}
	}))
	return d
}

type request = goferry.Request[int]

// run opens a service, submits requests one by one, and closes it.
func run(db goferry.DB, d goferry.Definition[int, int, int], requests ...request) {
	service := must(goferry.Open(ctx, db, d))
	for _, r := range requests {
		if _, err := service.SubmitRequest(ctx, r); !errors.Is(err, goferry.Rejection("negative")) {
			must(0, err)
		}
	}
	must(0, service.Close(ctx))
}

func dropRoute(db goferry.DB, name, route string) {
	service := must(goferry.Open(ctx, db, sums(name)))
	must(0, service.DropView(ctx, "goferry:route:"+route))
	must(0, service.Close(ctx))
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
