// Command writers is built with an earlier release, and uses its tables in every lock order until
// its input ends. It prints a line per committed entry, and exits at the first error.
// Its arguments are the connection string and the schema.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/postgres"
)

func main() {
	ctx, config := context.Background(), postgres.Config{Schema: os.Args[2]}
	running, stop := context.WithCancel(ctx)
	var all sync.WaitGroup
	for writer := range 16 {
		pool := must(pgxpool.New(ctx, os.Args[1])) // As if each were a process.
		check(postgres.Migrate(ctx, pool, config))
		logs := durable.NewLog[string, int, string, string](must(postgres.Open(ctx, pool, config)).Kind("test"))
		check(logs.Register(ctx, "v"))
		all.Go(func() {
			for n := 0; running.Err() == nil; n++ {
				write(ctx, logs, fmt.Sprint(writer, "/", n/4), writer%2 == 0, n%2 == 0)
				fmt.Println("committed")
			}
		})
		all.Go(func() { // A sweeper, and a health check.
			for ; running.Err() == nil; time.Sleep(time.Second) {
				for _, err := range logs.Behind(ctx, "v") {
					check(err)
				}
				must(logs.Lag(ctx, "v"))
			}
		})
	}
	fmt.Println("started")
	must(io.ReadAll(os.Stdin))
	stop()
	all.Wait()
}

func write(ctx context.Context, logs *durable.LogStore[string, int, string, string], key string, inTx, withCommit bool) {
	view := func(context.Context, any) error { return nil }
	read := must(logs.Read(ctx, key))
	next := read.Append(fmt.Sprint(read.Len), "", 0)
	if inTx && withCommit {
		must(logs.CommitWith(ctx, key, read, next, "v", view))
		return
	}
	mark, move := must(logs.Commit(ctx, key, read, next)).Marks[0], backends.Move{Shown: next.Len}
	if inTx {
		must(logs.MoveWith(ctx, key, mark, move, view))
	} else {
		must(logs.Move(ctx, key, mark, move))
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
