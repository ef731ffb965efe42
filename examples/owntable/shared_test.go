package owntable

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
)

// statements is a tracer that counts.
type statements struct{ all, commits, deadlocks atomic.Int64 }

func (s *statements) TraceQueryStart(ctx context.Context, _ *pgx.Conn, data pgx.TraceQueryStartData) context.Context {
	s.all.Add(1)
	if strings.Contains(data.SQL, "commit_batch") {
		s.commits.Add(1)
	}
	return ctx
}

func (s *statements) TraceQueryEnd(_ context.Context, _ *pgx.Conn, data pgx.TraceQueryEndData) {
	if pgErr, ok := errors.AsType[*pgconn.PgError](data.Err); ok && pgErr.Code == "40P01" {
		s.deadlocks.Add(1)
	}
}

// load has 64 callers, each of which submits 20 postings to random accounts.
type load struct {
	accounts, processes int
	duplicates, badLine bool

	maxStatements float64 // Per posting, including the reads.
}

// isLostRace reports whether the other process has won the last retry. The class of the whole call is ErrUnknown if an earlier
// attempt has failed in another way.
func isLostRace(err error) bool {
	failed, ok := errors.AsType[*fold.Error](err)
	return ok && errors.Is(failed.Err, backends.ErrConflict)
}

// run checks the books, and the number of statements.
func (l load) run(t *testing.T) {
	const callers, each = 64, 20
	config := newSchema(t)
	config.MaxConns = 4
	admin := newOperator(t, config)
	admin.run("ALTER TABLE line ADD CONSTRAINT good CHECK (id <> 'bad')")

	var sent statements
	config.ConnConfig.Tracer = &sent
	var processes []process
	for range l.processes {
		processes = append(processes, newProcess(t, openShared(t, config), ferry.Config{}))
	}

	book := func(account, id string) {
		outcome, err := processes[rand.N(len(processes))](t.Context(), account, id)
		for isLostRace(err) {
			outcome, err = processes[rand.N(len(processes))](t.Context(), account, id)
		}
		assert.NoError(t, err)
		assert.Equal(t, outcome.Status == projected.Projected, id != "bad")
	}
	inParallel(l.accounts, func(account int) { book(fmt.Sprint(account), "first") })
	sent.all.Store(0)
	sent.commits.Store(0)

	var booked atomic.Int64
	inParallel(callers, func(caller int) {
		var account, id string
		for n := range each {
			if !l.duplicates || n == 0 || (caller+n)%10 != 0 {
				account, id = fmt.Sprint(rand.N(l.accounts)), fmt.Sprint(caller, "-", n)
				booked.Add(1)
			}
			if l.badLine && caller == 0 && n == 2 {
				id = "bad"
			}
			book(account, id)
		}
	})

	all, commits := float64(sent.all.Load())/(callers*each), float64(sent.commits.Load())/(callers*each)
	t.Logf("%.2f statements per posting, of which %.2f commit", all, commits)
	if all > l.maxStatements {
		t.Errorf("got %.2f statements per posting, want at most %v", all, l.maxStatements)
	}

	admin.run("ALTER TABLE line DROP CONSTRAINT good")
	sweep(t, openTable(t, config))
	admin.checkBooks(l.accounts + int(booked.Load()))
	assert.Equal(t, sent.deadlocks.Load(), 0)
}

func TestSharingHoldsUnderAdverseLoads(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("books thousands of postings")
	}

	// An unshared commit takes one statement. Two processes cannot use their caches, which adds two reads.
	tests := map[string]load{
		"plain":                         {accounts: 200, processes: 1, maxStatements: 0.5},
		"10 % duplicates":               {accounts: 200, processes: 1, duplicates: true, maxStatements: 1},
		"a bad line":                    {accounts: 200, processes: 1, badLine: true, maxStatements: 0.6},
		"two processes":                 {accounts: 200, processes: 2, maxStatements: 4},
		"two processes on few accounts": {accounts: 20, processes: 2, maxStatements: 4},
	}
	for name, test := range tests {
		t.Run(name, test.run)
	}
}

func TestEachBatchOfAStatementHasItsOwnResult(t *testing.T) {
	t.Parallel()
	ctx, config := t.Context(), newSchema(t)
	table := openTable(t, config)
	batchOf := func(account, token string, ids ...string) *batch {
		var entries []outbox.Entry[Line]
		for _, id := range ids {
			entries = append(entries, outbox.Entry[Line]{ID: id})
		}
		return must(newBatch(account, token, []byte("{}"), entries))
	}

	ann, bob := batchOf("ann", "", "old"), batchOf("bob", "", "old")
	for _, b := range []*batch{ann, bob} {
		b.next = must(table.Commit(ctx, b.account, b.token, b.body, b.entries))
	}

	batches := []*batch{
		batchOf("bob", bob.next, "lost", "old"),
		batchOf("ann", "stale", "lost"),
		batchOf("ann", ann.next, "stored"),
		batchOf("deleted", "stale", "lost"),
	}
	assert.Must(t, table.commitBatches(ctx, batches))
	for i, want := range []error{backends.ErrConflict, backends.ErrConflict, nil, backends.ErrConflict} {
		assert.ErrorIs(t, batches[i].err, want)
	}

	admin := newOperator(t, config)
	assert.Equal(t, admin.number("count(*) FROM line WHERE id = 'stored'"), 1)
	assert.Equal(t, admin.number("count(*) FROM line WHERE id = 'lost'"), 0)
}

func TestALockedAccountStopsNoOther(t *testing.T) {
	t.Parallel()
	ctx, config := t.Context(), newSchema(t)
	book, admin := newProcess(t, openShared(t, config), ferry.Config{}), newOperator(t, config)
	const accounts = 16
	inParallel(accounts, func(n int) { assert.NoError(t, assert.Err(book(ctx, fmt.Sprint(n), "a"))) })

	admin.run("BEGIN; SELECT FROM account WHERE name = '7' FOR UPDATE")
	var answered atomic.Int64
	inParallel(accounts, func(n int) {
		assert.NoError(t, assert.Err(book(ctx, fmt.Sprint(n), "b")))
		if answered.Add(1) == accounts-1 {
			admin.run("COMMIT")
		}
	})
	admin.checkBooks(2 * accounts)
}

// A load hardly ever deadlocks, even without the order, because the statements are short.
func TestAStatementLocksItsAccountsInOrder(t *testing.T) {
	t.Parallel()
	config := newSchema(t)
	table, admin := openTable(t, config), newOperator(t, config)
	admin.run(`INSERT INTO account SELECT unnest('{2,3,1}'::text[]), 'old', ''; ANALYZE account;
		CREATE TABLE updated AS SELECT '' AS names;
		CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN UPDATE updated SET names = names || NEW.name; RETURN NEW; END';
		CREATE TRIGGER note BEFORE UPDATE ON account FOR EACH ROW EXECUTE FUNCTION note()`)

	var batches []*batch
	for _, account := range []string{"3", "1", "2"} {
		batches = append(batches, must(newBatch(account, "old", []byte("{}"), []outbox.Entry[Line]{{ID: "a"}})))
	}
	assert.Must(t, table.commitBatches(t.Context(), batches))
	assert.Equal(t, admin.number("names::int FROM updated"), 123)
}
