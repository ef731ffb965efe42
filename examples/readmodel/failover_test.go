package readmodel

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgconn/ctxwatch"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/pgserver"
	"github.com/goferry/goferry/outbox"
)

// cancellingPool returns a pool that sends a cancel request when a context ends, and then waits for the reply.
func cancellingPool(t *testing.T, address string) *pgxpool.Pool {
	config := must(pgxpool.ParseConfig(address))
	config.ConnConfig.BuildContextWatcherHandler = func(conn *pgconn.PgConn) ctxwatch.Handler {
		return &pgconn.CancelRequestContextWatcherHandler{Conn: conn, DeadlineDelay: time.Minute}
	}

	own := must(pgxpool.NewWithConfig(t.Context(), config))
	t.Cleanup(own.Close)
	return own
}

// cancelWhileWaiting cancels call once it waits for the standby, and returns its error.
func cancelWhileWaiting(t *testing.T, table *Table, call func(context.Context) error) error {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()

	done := make(chan error, 1)
	go func() { done <- call(ctx) }()

	until(t, func() bool {
		return len(done) > 0 || count(t, table, "pg_stat_activity WHERE wait_event = 'SyncRep'") > 0
	})
	cancel()
	return <-done
}

func TestAFailoverOfOnlyTheRowsLosesNoLine(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("it starts two servers")
	}

	primary := must(pgserver.Start("synchronous_standby_names = '*'"))
	defer primary.Close()
	standby := must(primary.Standby())
	defer standby.Close()

	table := NewTable(newTable(t).records, cancellingPool(t, primary.ConnString("postgres")))
	run(t, table, schema+`INSERT INTO line_set_aside VALUES ('bob', 'aside', '{}')`)
	deposit(t, table, "ann", "old")
	standby.Quit()

	// A new ID is committed without the standby.
	line := deposit(t, refusing{table}, "ann", "x")[0].Result.Row

	tests := []struct {
		name string
		call func(context.Context) error
	}{
		{"Insert", func(ctx context.Context) error {
			return table.Insert(ctx, "ann", []outbox.Entry[Line]{{ID: "x", Row: line}})[0]
		}},
		{"Find", func(ctx context.Context) error { return assert.Err(table.Find(ctx, "ann", []string{"new", "x"})) }},
		{"Find aside", func(ctx context.Context) error { return assert.Err(table.Find(ctx, "bob", []string{"aside"})) }},
		{"SetAside", func(ctx context.Context) error { return table.SetAside(ctx, "bob", "y") }},
		{"Erase", func(ctx context.Context) error { return table.Erase(ctx, "cyd") }},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			// The first write stays on the primary, so the second has nothing to change.
			for range 2 {
				assert.ErrorIs(t, cancelWhileWaiting(t, table, test.call), context.Canceled)
			}
		})
	}

	// A sweeper finds the line on the primary, and must leave it in the outbox.
	assert.EqualSlices(t, page(t, table, "ann", 0, 10), []string{"old", "x"})
	_ = cancelWhileWaiting(t, table, func(ctx context.Context) error { return assert.Err(Write.Provide(table).Resume(ctx, "ann")) })

	primary.Quit()
	assert.Must(t, standby.Run())
	promoted := NewTable(table.records, cancellingPool(t, standby.ConnString("postgres")+" synchronous_commit=local"))
	run(t, promoted, "SELECT pg_promote()")
	assert.EqualSlices(t, page(t, promoted, "ann", 0, 10), []string{"old"})

	assert.Equal(t, sweep(t, promoted, "ann"), 0)
	assert.EqualSlices(t, page(t, promoted, "ann", 0, 10), []string{"old", "x"})
	assert.Equal(t, deposit(t, promoted, "ann", "x")[0].Result, outbox.Result[Line]{Row: line, Duplicate: true})
}
