package owntable

import (
	"context"
	"fmt"
	"math"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
)

func TestPost(t *testing.T) {
	t.Parallel()
	tests := []struct {
		posting Posting
		want    error
	}{
		{Posting{Cents: 1}, ErrNoID},
		{Posting{ID: "p", Cents: -10}, nil},
		{Posting{ID: "p", Cents: -11}, ErrFunds},
		{Posting{ID: "p", Cents: math.MaxInt64 - 10}, nil},
		{Posting{ID: "p", Cents: math.MaxInt64 - 9}, ErrOverflow},
	}
	for _, test := range tests {
		_, _, err := post(Account{Balance: 10}, test.posting)
		assert.Equal(t, err, test.want)
	}
}

func TestCreateIndexFailsNoCall(t *testing.T) {
	t.Parallel()
	designs := map[string]func(*testing.T, *pgxpool.Config) outbox.Table[Line]{"unshared": openUnshared, "shared": openShared}
	for name, open := range designs {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			config := newSchema(t)
			config.MaxConns = 4 // The smallest default.
			store, admin := open(t, config), newOperator(t, config)
			book := newProcess(t, store, ferry.Config{StallAfter: 100 * time.Millisecond})

			// Each caller books until a posting has been answered without its line.
			const callers = 64
			var booked atomic.Int64
			inParallel(callers, func(caller int) {
				for n := 0; !t.Failed(); n++ {
					if caller == 0 && n == 3 {
						admin.run("BEGIN; CREATE INDEX ON line (cents)") // It keeps its lock, as a long build does.
					}

					ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
					outcome, err := book(ctx, fmt.Sprint(caller), fmt.Sprint(n))
					cancel()

					assert.NoError(t, err)
					booked.Add(1)
					if outcome.Status == projected.Committed {
						return
					}
				}
			})
			table := openTable(t, config)
			assert.Equal(t, must(table.Lag(t.Context())).Pending, callers)

			admin.run("COMMIT")
			sweep(t, store)
			admin.checkBooks(int(booked.Load()))
			assert.Equal(t, must(table.Lag(t.Context())), backends.Lag{})
		})
	}
}

func TestABadLineWaitsAloneAndItsLagGrows(t *testing.T) {
	t.Parallel()
	ctx, config := t.Context(), newSchema(t)
	book, admin := newProcess(t, openUnshared(t, config), ferry.Config{}), newOperator(t, config)
	admin.run("ALTER TABLE line ADD CHECK (id <> 'bad')")

	assert.ErrorIs(t, must(book(ctx, "ann", "bad")).Err, backends.ErrInvalid)
	admin.run("UPDATE account SET pending_since = pending_since - interval '50 hours'")
	assert.Equal(t, must(book(ctx, "ann", "good")).Status, projected.Projected)

	assert.Equal(t, must(openTable(t, config).Lag(ctx)).Age.Truncate(time.Hour), 50*time.Hour)
}

func TestACachedRecordDoesNotOutliveItsAccount(t *testing.T) {
	t.Parallel()
	ctx, config := t.Context(), newSchema(t)
	first, second := Write.Provide(openUnshared(t, config)), Write.Provide(openUnshared(t, config))
	must(first.Call(ctx, "ann", []Posting{{ID: "a", Cents: 100}}))

	admin := newOperator(t, config)
	admin.run("DELETE FROM account; DELETE FROM line")
	must(second.Call(ctx, "ann", []Posting{{ID: "b", Cents: 1}}))
	must(first.Call(ctx, "ann", []Posting{{ID: "c", Cents: 1}}))
	admin.checkBooks(2)

	admin.run("DELETE FROM account; DELETE FROM line")
	must(second.Call(ctx, "ann", []Posting{{ID: "d", Cents: 1}}))
	admin.checkBooks(1)
}

func TestPlansFromSmallTablesReadNoHistory(t *testing.T) {
	t.Parallel()
	ctx, config := t.Context(), newSchema(t)
	config.MaxConns = 1
	table, admin := openTable(t, config), newOperator(t, config)
	shared := Share(table)
	defer shared.Close()
	book := newProcess(t, outbox.Atomic(table, shared.Commit), ferry.Config{})

	// bookTwice books new IDs and their duplicates, with the lone and the shared statement in turn.
	bookTwice := func(prefix string, ids int64) {
		for n := range ids {
			shared.callers.Store(n % 2)
			must(book(ctx, "ann", fmt.Sprint(prefix, n)))
			must(book(ctx, "ann", fmt.Sprint(prefix, n)))
		}
	}

	admin.run("VACUUM ANALYZE account, line")
	bookTwice("early", 16)
	admin.run(`INSERT INTO line SELECT 'ann', md5(n::text), now(), 0, 0 FROM generate_series(1, 5000) AS n;
		INSERT INTO account SELECT n, '', '' FROM generate_series(1, 5000) AS n`)
	bookTwice("late", 2)

	// The deletion shows when the session has reported its statistics, which it does at the latest when it ends.
	must(table.pool.Exec(ctx, "DELETE FROM account WHERE name = '1'"))
	table.Close()

	const statistics = " FROM pg_stat_user_tables WHERE schemaname = current_schema"
	until(t, "the statistics", func() bool { return admin.number("sum(n_tup_del)"+statistics) == 1 })
	if read := admin.number("sum(seq_tup_read + idx_tup_fetch)" + statistics); read > 1000 {
		t.Errorf("got %d rows read, want at most 1000", read)
	}
}
