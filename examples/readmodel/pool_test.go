package readmodel

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
)

func TestCommitsGoOnDuringCreateIndex(t *testing.T) {
	t.Parallel()
	for _, size := range []int32{2, 4, 8} { // The default is the number of CPUs, and at least 4.
		t.Run(fmt.Sprint(size, " connections"), func(t *testing.T) {
			config := pool.Config()
			config.MaxConns = size
			apart := newTableWith(t, config)

			samePool := must(postgres.Open(t.Context(), apart.pool, postgres.Config{}))
			defer samePool.Close()
			commitDuringCreateIndex(t, NewTable(samePool.Kind(nameOf(apart)), apart.pool), int(size))
		})
	}
}

func commitDuringCreateIndex(t *testing.T, table *Table, poolSize int) {
	deposit(t, table, "ann", "old")

	// It ends before any request times out, which would free a connection.
	ctx, cancel := context.WithTimeout(t.Context(), requestTimeout)
	defer cancel()

	var blocked sync.WaitGroup
	defer blocked.Wait()

	index := must(pool.Begin(ctx))
	defer index.Rollback(ctx)
	must(index.Exec(ctx, "CREATE INDEX ON "+nameOf(table)+".line (memo)"))

	// The postings, the expiries and the erasures would each fill the pool.
	for n := range poolSize + 1 {
		account := fmt.Sprint("account", n)
		blocked.Go(func() { assert.NoError(t, table.Expire(ctx, time.Hour)) })
		blocked.Go(func() { assert.NoError(t, table.Erase(ctx, "former "+account)) })
		blocked.Go(func() {
			_, err := Write.Provide(table).Call(ctx, account, []Posting{{ID: "p", Cents: 1}})
			assert.NoError(t, err)
		})

		until(t, func() bool {
			record, err := Write.Fold.Read(table, ctx, account)
			assert.Must(t, err)
			return record.State.Balance == 1
		})
	}
	assert.Equal(t, deposit(t, table, "ann", "old")[0].Result.Duplicate, true)

	assert.Must(t, index.Commit(ctx))
	blocked.Wait()
	assert.Equal(t, count(t, table, "line"), poolSize+2)
}
