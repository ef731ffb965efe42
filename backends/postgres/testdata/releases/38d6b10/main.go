// Command fixture writes the data of dump.sql. It builds with release 38d6b10: see ../generate.sh.
package main

import (
	"context"
	"iter"
	"os"
	"slices"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/postgres"
)

type record = backends.Record[[]int]

func main() {
	ctx := context.Background()
	pool := must(pgxpool.New(ctx, os.Getenv("DATABASE_URL")))
	check(postgres.Migrate(ctx, pool, postgres.Config{}))
	db := must(postgres.Open(ctx, pool, postgres.Config{}))
	views := postgres.New[string](db, slices.Max[[]int])
	rows := postgres.NewRows[string](db, rowsOf, func(n int) int { return n })
	commit := func(key string, body ...int) record {
		return must(views.Commit(ctx, key, must(views.Read(ctx, key)), record{Body: body, Behind: true}))
	}
	check(views.Project(ctx, "projected", commit("projected", 1, 2)))
	check(views.Project(ctx, "pending é", commit("pending é", 3)))
	commit("pending é", 3, 4)
	must(rows.ProjectRows(ctx, "rows", commit("rows", 7, 5)))
	commit("rows", 7, 5, 6)
	check(views.Delete(ctx, "deleted", commit("deleted", 8)))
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
