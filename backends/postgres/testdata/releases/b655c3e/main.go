// Command fixture writes the data of dump.sql. It builds with release b655c3e: see ../generate.sh.
package main

import (
	"context"
	"iter"
	"os"
	"slices"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/postgres"
)

type record = backends.Record[[]int]

func main() {
	ctx := context.Background()
	pool := must(pgxpool.New(ctx, os.Getenv("DATABASE_URL")))
	check(postgres.Migrate(ctx, pool, postgres.Config{}))
	db := must(postgres.Open(ctx, pool, postgres.Config{}))
	views := durable.New[string](db.Kind("default"), slices.Max[[]int])
	rows := durable.NewRows[string](db.Kind("default"), rowsOf, func(n int) int { return n })
	commit := func(key string, body ...int) record {
		return must(views.Commit(ctx, key, must(views.Read(ctx, key)), record{Body: body, Behind: true}))
	}
	check(views.Project(ctx, "projected", commit("projected", 1, 2)))
	check(views.Project(ctx, "pending é", commit("pending é", 3)))
	commit("pending é", 3, 4)
	must(rows.ProjectRows(ctx, "rows", commit("rows", 7, 5)))
	commit("rows", 7, 5, 6)
	check(views.Delete(ctx, "deleted", commit("deleted", 8)))

	skipped := backends.Refusal{Since: time.UnixMilli(1e12), Tries: 2, Cause: "rejected"}
	parked := skipped
	parked.Parked = true
	other := durable.New[string](db.Kind("other"), slices.Max[[]int])
	check(other.Refuse(ctx, "parked", must(other.Commit(ctx, "parked", record{}, record{Body: []int{9}, Behind: true})), parked))

	logs := durable.NewLog[string, int, string, string](db.Kind("other"))
	check(logs.Register(ctx, "v"))
	write := func(key string, shown int64, left ...backends.Left) {
		log := must(logs.Read(ctx, key))
		log = must(logs.Commit(ctx, key, log, log.Append("a", "A", 1).Append("b", "B", 2).Append("c", "C", 3)))
		must(logs.Move(ctx, key, log.Marks[0], backends.Move{Shown: shown, Left: left}))
	}
	write("pending", 1)
	write("skipped", 3, backends.Left{Pos: 1, Refusal: skipped})
	write("parked", 3, backends.Left{Pos: 2, Refusal: parked})
	write("trimmed", 3)
	must(logs.Trim(ctx, "trimmed", 2))
	write("deleted", 3)
	check(logs.Delete(ctx, "deleted", must(logs.Read(ctx, "deleted"))))
}

func rowsOf(body []int) iter.Seq2[int, int] {
	return func(yield func(int, int) bool) {
		for _, n := range body {
			if !yield(n, n) {
				return
			}
		}
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
