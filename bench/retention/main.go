// Retention measures the size of a database after two and ten retention periods under load, and the
// throughput with and without retention. It takes less than two minutes.
package main

import (
	"context"
	"crypto/rand"
	"database/sql"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/mongodb"
	"github.com/goferry/goferry/backends/mongodb/mongotest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/internal/testenv/pgserver"
)

var (
	ctx     = context.Background()
	period  = flag.Duration("period", 2*time.Second, "Retention.IDs; Entries is three quarters of it")
	keys    = flag.Int("keys", 32, "the number of keys")
	callers = flag.Int("callers", 32, "the number of callers, each with one command at a time")
)

func main() {
	flag.Parse()
	dir := must(os.MkdirTemp("", "retention"))
	defer os.RemoveAll(dir)
	fmt.Println("Goals: size at most 1.5 times, throughput at least 0.8 times.")

	path := filepath.Join(dir, "file")
	file, raw := must(sqlite.Open(ctx, path, sqlite.Config{})), must(sql.Open("sqlite", path))
	defer file.Close()
	measure("SQLite", file, func() (size int64) {
		must(0, raw.QueryRow("SELECT page_count * page_size FROM pragma_page_count, pragma_page_size").Scan(&size))
		return size
	})

	server := must(pgserver.Start())
	defer server.Close()
	pool := must(pgxpool.New(ctx, server.ConnString("postgres")))
	must(0, postgres.Migrate(ctx, pool, postgres.Config{}))
	measure("PostgreSQL", must(postgres.Open(ctx, pool, postgres.Config{})), func() (size int64) {
		must(pool.Exec(ctx, "VACUUM goferry.entry, goferry.log")) // Autovacuum would come after a minute.
		must(0, pool.QueryRow(ctx, "SELECT pg_total_relation_size('goferry.entry') + pg_total_relation_size('goferry.log')").Scan(&size))
		return size
	})

	cluster := must(mongotest.Start(ctx, mongotest.Config{}))
	defer cluster.Close()
	database := must(mongo.Connect(options.Client().ApplyURI(cluster.URI("")))).Database("bench")
	must(0, mongodb.Migrate(ctx, database, mongodb.Config{}))
	measure("MongoDB", must(mongodb.Open(ctx, database, mongodb.Config{})), func() int64 { // Files change only at checkpoints.
		return must(database.RunCommand(ctx, bson.M{"dbStats": 1}).Raw()).Lookup("dataSize").AsInt64()
	})
}

// measure runs the baseline last, so that its entries are not in the sizes.
func measure(name string, db goferry.DB, size func() int64) {
	rate, sizes := run(db, size, "retained", 10, goferry.Retention{Entries: *period * 3 / 4, IDs: *period, Rate: 1_000_000})
	base, _ := run(db, size, "baseline", 6, goferry.Retention{})
	fmt.Printf("%s: %d bytes after 2 periods and %d after 10 (%.2f times); %.0f commands/s against %.0f without retention (%.2f times)\n",
		name, sizes[1], sizes[9], float64(sizes[9])/float64(sizes[1]), rate, base, rate/base)
}

// run returns the commands per second from the third period on, and the size after each period.
func run(db goferry.DB, size func() int64, name string, periods int, policy goferry.Retention) (rate float64, sizes []int64) {
	d := goferry.Define(name, func(_, n int) ([]int, error) { return []int{n}, nil }, func(sum, n int) int { return sum + n })
	d.Retention = policy
	s := must(goferry.Open(ctx, db, d))
	defer s.Close(ctx)
	var done atomic.Int64
	var stop atomic.Bool
	var running sync.WaitGroup
	defer running.Wait()
	defer stop.Store(true)
	for caller := range *callers {
		running.Go(func() {
			for ; !stop.Load(); done.Add(1) {
				must(s.Submit(ctx, fmt.Sprint(caller%*keys), rand.Text(), 1))
			}
		})
	}
	var began time.Time
	for tick := time.Tick(*period); len(sizes) < periods; {
		<-tick
		if sizes = append(sizes, size()); len(sizes) == 2 {
			began = time.Now()
			done.Store(0)
		}
	}
	return float64(done.Load()) / time.Since(began).Seconds(), sizes
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
