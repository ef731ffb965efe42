package owntable

import (
	"context"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

const waitingSessions = "FROM pg_stat_activity WHERE wait_event = 'SyncRep'"

// startWaiting starts call, and returns once it has ended or one more session waits for the standby.
func (o operator) startWaiting(call func() error) <-chan error {
	before := o.number("count(*) " + waitingSessions)
	done := make(chan error, 1)
	go func() { done <- call() }()

	until(o.t, "a wait for the standby", func() bool { return len(done) > 0 || o.number("count(*) "+waitingSessions) > before })
	return done
}

// Only the primary has the posting x when another process is asked to book it, and then the primary is lost.
func TestASynchronousFailoverLosesNothingThatWasAcknowledged(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts two servers")
	}

	ctx := t.Context()
	primary := startServer("synchronous_standby_names = '*'", "synchronous_commit = local")
	defer primary.Close()
	standby := must(primary.Standby())
	defer standby.Close()

	// The standby comes first, so the pool must skip it until it is promoted.
	hosts := fmt.Sprintf(" host=%s,%s", filepath.Dir(standby.Socket()), filepath.Dir(primary.Socket()))
	synchronous := must(pgxpool.ParseConfig(primary.ConnString("postgres") + hosts + " synchronous_commit=on"))
	local := must(pgxpool.ParseConfig(primary.ConnString("postgres") + hosts))

	// A local commit is visible without the standby, like one whose wait was interrupted.
	interrupted := newProcess(t, openShared(t, local), ferry.Config{})
	book := newProcess(t, openShared(t, synchronous), ferry.Config{})
	accounts := []string{"written", "waiting"}
	for _, account := range accounts {
		assert.Must(t, assert.Err(book(ctx, account, "old")))
	}

	standby.Quit()
	admin := newOperator(t, configOf(primary))
	admin.run("ALTER TABLE line ADD CHECK (account <> 'waiting') NOT VALID")
	for _, account := range accounts {
		assert.Must(t, assert.Err(interrupted(ctx, account, "x")))
	}
	checkEachRequestWaits(ctx, admin, openTable(t, synchronous))

	answers := map[string]<-chan error{}
	for _, account := range accounts {
		answers[account] = admin.startWaiting(func() error { return assert.Err(book(ctx, account, "x")) })
	}

	primary.Kill()
	assert.Must(t, standby.Run())
	admin = newOperator(t, configOf(standby))
	admin.run("ALTER SYSTEM SET synchronous_standby_names = ''")
	admin.run("SELECT pg_reload_conf(), pg_promote()")

	for account, answer := range answers {
		if <-answer != nil {
			assert.Must(t, assert.Err(book(ctx, account, "x")))
		}
	}
	admin.checkBooks(4)

	// This process has cached a record that the failover has lost.
	assert.Must(t, assert.Err(interrupted(ctx, "written", "y")))
	admin.checkBooks(5)
}

// checkEachRequestWaits checks that each request waits for the absent standby, and fails if that wait is cancelled.
func checkEachRequestWaits(ctx context.Context, admin operator, table *Table) {
	x := []outbox.Entry[Line]{{ID: "x"}}
	requests := map[string]func() error{
		"Get": func() error {
			_, _, err := table.Get(ctx, "waiting")
			return err
		},
		"Find":   func() error { return assert.Err(table.Find(ctx, "written", []string{"x"})) },
		"Insert": func() error { return table.Insert(ctx, "written", x)[0] },
		"Swap":   func() error { return assert.Err(table.Swap(ctx, "swapped", "", []byte("{}"), false)) },
		"Commit": func() error { return assert.Err(table.Commit(ctx, "committed", "", []byte("{}"), x)) },
	}
	for name, request := range requests {
		done := admin.startWaiting(request)
		admin.run("SELECT pg_cancel_backend(pid) " + waitingSessions)
		admin.t.Run(name, func(t *testing.T) { assert.ErrorIs(t, <-done, errCancelledWait) })
	}

	assert.NoError(admin.t, assert.Err(table.Find(ctx, "written", []string{"new"}))) // This needs no standby.
}
