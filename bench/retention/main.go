// Retention measures the size of a database after two and ten retention periods under load, and the
// throughput with and without retention. It takes eight minutes.
package main

import (
	"context"
	"crypto/rand"
	"database/sql"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"golang.org/x/sync/errgroup"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/mongodb"
	"github.com/goferry/goferry/backends/mongodb/mongotest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/bench/internal/program"
	"github.com/goferry/goferry/internal/testenv/pgserver"
)

var (
	ctx     = context.Background()
	period  = flag.Duration("period", 20*time.Second, "Retention.IDs while the throughput is measured")
	keys    = flag.Int("keys", 32, "the number of keys")
	callers = flag.Int("callers", 32, "the number of callers, each with one command at a time")
	only    = flag.String("only", "SQLite,PostgreSQL,MongoDB", "the stores to measure")
)

// sizePeriod is Retention.IDs while the size is measured.
const sizePeriod = 2 * time.Second

// opener creates an empty database, and returns it with a function that measures its size.
type opener func(name string) (db database, size func() int64)

type database interface {
	goferry.DB
	io.Closer
}

type store struct {
	name  string
	start func() (open opener, stop func())
}

func main() {
	flag.Parse()
	stores, err := program.Chosen("-only", *only, []store{{"SQLite", startSQLite}, {"PostgreSQL", startPostgres}, {"MongoDB", startMongoDB}},
		func(s store) string { return s.name })
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("Goals: size at most 1.5 times, throughput at least 0.8 times.")
	for _, s := range stores {
		measure(s)
	}
}

func startSQLite() (opener, func()) {
	dir := must(os.MkdirTemp("", "retention"))
	return func(name string) (database, func() int64) {
		path := filepath.Join(dir, name)
		file, raw := must(sqlite.Open(ctx, path, sqlite.Config{})), must(sql.Open("sqlite", path))
		return file, func() (size int64) {
			must(0, raw.QueryRow("SELECT page_count * page_size FROM pragma_page_count, pragma_page_size").Scan(&size))
			return size
		}
	}, func() { os.RemoveAll(dir) }
}

func startPostgres() (opener, func()) {
	server := must(pgserver.Start())
	pool := must(pgxpool.New(ctx, server.ConnString("postgres")))
	return func(name string) (database, func() int64) {
		config := postgres.Config{Schema: name}
		must(0, postgres.Migrate(ctx, pool, config))
		return must(postgres.Open(ctx, pool, config)), func() (size int64) {
			must(pool.Exec(ctx, fmt.Sprintf("VACUUM %s.entry, %[1]s.log", name))) // Autovacuum would come after a minute.
			must(0, pool.QueryRow(ctx, "SELECT pg_total_relation_size($1) + pg_total_relation_size($2)", name+".entry", name+".log").Scan(&size))
			return size
		}
	}, func() { server.Close() }
}

func startMongoDB() (opener, func()) {
	cluster := must(mongotest.Start(ctx, mongotest.Config{}))
	client := must(mongo.Connect(options.Client().ApplyURI(cluster.URI(""))))
	return func(name string) (database, func() int64) {
		db := client.Database(name)
		must(0, mongodb.Migrate(ctx, db, mongodb.Config{}))
		return must(mongodb.Open(ctx, db, mongodb.Config{})), func() int64 { // Files change only at checkpoints.
			return must(db.RunCommand(ctx, bson.M{"dbStats": 1}).Raw()).Lookup("dataSize").AsInt64()
		}
	}, func() { cluster.Close() }
}

// measure runs the baseline before and after, because the speed of a machine drifts.
func measure(s store) {
	open, stop := s.start()
	defer stop()
	db, size := open("size")
	var early, late int64
	underLoad(db, policy(sizePeriod, true), func(*atomic.Int64) {
		for n, tick := 1, time.Tick(sizePeriod); n <= 10; n++ {
			<-tick
			if late = size(); n == 2 {
				early = late
			}
		}
	})
	rate := func(name string, policy goferry.Retention, wait, measured time.Duration) (perSecond float64) {
		db, _ := open(name)
		underLoad(db, policy, func(done *atomic.Int64) {
			time.Sleep(wait)
			done.Store(0)
			time.Sleep(measured)
			perSecond = float64(done.Load()) / measured.Seconds()
		})
		return perSecond
	}
	baseline := func(name string) float64 { return rate(name, goferry.Retention{}, time.Second, *period/2) }
	before := baseline("before")
	one := rate("one", policy(*period, false), *period*3/2, *period)
	between := baseline("middle")
	two := rate("two", policy(*period, true), *period*3/2, *period)
	after := baseline("after")
	fmt.Printf("%s: %d bytes after 2 periods and %d after 10 (%.2f times)\n", s.name, early, late, float64(late)/float64(early))
	fmt.Printf("  %.0f, %.0f and %.0f commands/s without retention; %.2f times with one window, %.2f with two\n",
		before, between, after, 2*one/(before+between), 2*two/(between+after))
}

// policy deletes an entry after period. With two windows it first trims it, which is another write.
func policy(period time.Duration, twoWindows bool) goferry.Retention {
	r := goferry.Retention{Entries: period, IDs: period, Rate: 1_000_000}
	if twoWindows {
		r.Entries = period * 3 / 4
	}
	return r
}

// underLoad calls observe while the callers submit commands, which done counts. Then it closes db.
func underLoad(db database, policy goferry.Retention, observe func(done *atomic.Int64)) {
	defer db.Close()
	d := goferry.Define("sums", func(_, n int) ([]int, error) { return []int{n}, nil }, func(sum, n int) int { return sum + n })
	d.Retention = policy
	s := must(goferry.Open(ctx, db, d))
	defer s.Close(ctx)
	var done atomic.Int64
	var stop atomic.Bool
	var running errgroup.Group
	for caller := range *callers {
		running.Go(func() (err error) {
			for ; !stop.Load() && err == nil; done.Add(1) {
				_, err = s.Submit(ctx, fmt.Sprint(caller%*keys), rand.Text(), 1)
			}
			return err
		})
	}
	observe(&done)
	stop.Store(true)
	must(0, running.Wait())
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
