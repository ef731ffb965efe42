package sqlite_test

import (
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"iter"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/goferry/goferry/audit"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

const (
	ledgerKeys    = 40
	ledgerHistory = 100 // entries of each key before the view is replaced
)

// A view in cents is replaced by a view in euros, by the steps of the manual, while callers write and read their
// own writes. The process is killed halfway through the backfill, and the next process takes all steps again.
func TestAViewIsReplacedUnderLoadAndThroughAKill(t *testing.T) {
	t.Parallel()
	slow(t)
	ctx, path := t.Context(), newFile(t)

	l := assert.Value(openLedger(ctx, path))
	defer func() { assert.NoError(t, l.close()) }()
	assert.Must(t, viewInCents.Register(l, ctx))
	history := make([]storetest.Entry, ledgerHistory)
	for n := range history {
		history[n] = storetest.Entry{ID: strconv.Itoa(n), N: n}
	}
	for n := range ledgerKeys {
		assert.Must(t, assert.Err(waitingFor(viewInCents).Provide(l).Call(ctx, ledgerKey(n), history)))
	}

	first := child(t, "replace a view", path, strconv.Itoa(ledgerKeys*ledgerHistory/2))
	complaints, _ := first.CombinedOutput()
	if first.ProcessState.Exited() {
		t.Fatalf("the first process ended before it was killed: %s", complaints)
	}
	behind, _, err := l.Progress(ctx, viewInEuros.Name)
	if err != nil || behind == 0 || behind == ledgerKeys {
		t.Fatalf("after the kill: got %d keys behind, %v, want a backfill that is under way", behind, err)
	}

	output(t, child(t, "replace a view", path, "0"))

	view := audit.Orphans(l, audit.Entries(l, viewInEuros, (*ledgerFile).findEuros), (*ledgerFile).listEuros, nil)
	found, err := view.Verify(ctx, l.Keys(ctx))
	assert.Must(t, err)
	if found.Wrong() > 0 || found.Late > 0 || found.Entries <= ledgerKeys*ledgerHistory {
		t.Errorf("got %v, want a view with the whole history and the entries of the callers", found)
	}
}

// childReplaceView replaces the view. It is killed once it has written args[1] rows of the new view, unless that is 0.
func childReplaceView(ctx context.Context, args []string) error {
	ctx, cancel := context.WithTimeout(ctx, storetest.Patience)
	defer cancel()

	l, err := openLedger(ctx, args[0])
	if err != nil {
		return err
	}
	l.killAtRow = int64(assert.Value(strconv.Atoi(args[1])))

	callers := &ledgerCallers{ledger: l}
	callers.use("cents", viewInCents)
	callers.start(ctx)

	// The sweeper backfills the new view, while the callers wait only for the old view.
	if err := viewInEuros.Register(l, ctx); err != nil {
		return err
	}
	sweeper := projected.NewSweeper(waitingFor(viewInEuros), l, viewInEuros.PendingKeys)
	sweeper.Rate, sweeper.Every = 2000, schedule.Spaced(50*time.Millisecond)
	go sweeper.Run(ctx)
	if err := l.awaitBackfill(ctx, ledgerKeys/4); err != nil {
		return err
	}

	// The callers wait for both views, so the new view catches up on the busy keys too.
	callers.use("cents", viewInCents, viewInEuros)
	if err := l.awaitBackfill(ctx, 0); err != nil {
		return err
	}

	callers.use("euros", viewInEuros)
	for want := callers.served.Load() + 20; callers.served.Load() < want; {
		if err := schedule.Sleep(ctx, time.Millisecond); err != nil {
			return err
		}
	}
	callers.stop()

	if err := l.Drop(ctx, viewInCents.Name); err != nil {
		return err
	}
	return assert.Err(l.tables.ExecContext(ctx, "DROP TABLE cents"))
}

// ledgerFile has logs and the tables of both views, in one file.
type ledgerFile struct {
	*durable.LogStore[string, int, string, storetest.Entry]
	db     *sqlite.DB
	tables *sql.DB

	killAtRow int64
	euroRows  atomic.Int64 // how many this process has written
}

type (
	ledgerLog   = backends.Log[int, string, storetest.Entry]
	ledgerEntry = backends.At[string, storetest.Entry]
	ledgerView  = projected.LogView[*ledgerFile, string, string, ledgerLog]
	ledgerWrite = projected.ProjectedWrite[*ledgerFile, *backends.Error, string, storetest.Entry, string, ledgerLog, int]
)

var (
	viewInCents = projected.InTx("statement", (*ledgerFile).putCents)
	viewInEuros = projected.InTx("statement@2", (*ledgerFile).putEuros)
)

func ledgerKey(n int) string { return fmt.Sprint("k", n%ledgerKeys) }

func euros(cents int) string { return fmt.Sprintf("%d.%02d EUR", cents/100, cents%100) }

func waitingFor(views ...ledgerView) ledgerWrite {
	add := func(sum int, e storetest.Entry, _ int64) (next int, entry storetest.Entry, result int, accepted bool) {
		return sum + e.N, e, 0, true
	}
	retry := schedule.Exponential(10 * time.Millisecond).Capped(200 * time.Millisecond).Jittered().And(schedule.Recurs(10))
	return projected.OnLogs(storetest.Entry.Ident, add, func(ledgerEntry) int { return 0 }, retry, projected.Views(views...))
}

func openLedger(ctx context.Context, path string) (*ledgerFile, error) {
	db, err := sqlite.Open(ctx, path, sqlite.Config{Durability: sqlite.Relaxed}) // A kill loses nothing that lacks a sync.
	if err != nil {
		return nil, err
	}
	tables := assert.Value(sql.Open("sqlite", "file:"+path+"?_pragma=busy_timeout(60000)"))

	// The primary keys make an entry that is delivered twice an error.
	_, err = tables.ExecContext(ctx, `
		CREATE TABLE IF NOT EXISTS cents (key TEXT, id TEXT, amount INTEGER, PRIMARY KEY (key, id));
		CREATE TABLE IF NOT EXISTS euros (key TEXT, id TEXT, amount TEXT, PRIMARY KEY (key, id))`)

	logs := durable.NewLog[string, int, string, storetest.Entry](db.Kind("ledger"))
	return &ledgerFile{LogStore: logs, db: db, tables: tables}, err
}

func (l *ledgerFile) close() error { return errors.Join(l.tables.Close(), l.db.Close()) }

func (l *ledgerFile) putCents(ctx context.Context, tx *sqlite.Tx, key string, entries []ledgerEntry) error {
	for _, at := range entries {
		if _, err := tx.Exec(ctx, "INSERT INTO cents VALUES (?, ?, ?)", key, at.ID, at.Entry.N); err != nil {
			return err
		}
	}
	return nil
}

func (l *ledgerFile) putEuros(ctx context.Context, tx *sqlite.Tx, key string, entries []ledgerEntry) error {
	for _, at := range entries {
		if _, err := tx.Exec(ctx, "INSERT INTO euros VALUES (?, ?, ?)", key, at.ID, euros(at.Entry.N)); err != nil {
			return err
		}
		if l.euroRows.Add(1) == l.killAtRow {
			return syscall.Kill(os.Getpid(), syscall.SIGKILL)
		}
	}
	return nil
}

// awaitBackfill waits until the new view is behind on at most so many keys.
func (l *ledgerFile) awaitBackfill(ctx context.Context, keys int64) error {
	for {
		behind, _, err := l.Progress(ctx, viewInEuros.Name)
		if err != nil || behind <= keys {
			return err
		}
		if err := schedule.Sleep(ctx, 10*time.Millisecond); err != nil {
			return fmt.Errorf("%d keys are still behind: %w", behind, err)
		}
	}
}

func (l *ledgerFile) findEuros(ctx context.Context, key string, entries []ledgerEntry) (map[string]bool, error) {
	amounts, err := l.readEuros(ctx, key)

	isRight := map[string]bool{}
	for _, at := range entries {
		if amount, found := amounts[at.ID]; found {
			isRight[at.ID] = amount == euros(at.Entry.N)
		}
	}
	return isRight, err
}

func (l *ledgerFile) listEuros(ctx context.Context, key string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		amounts, err := l.readEuros(ctx, key)
		if err != nil {
			yield("", err)
			return
		}
		for id := range amounts {
			if !yield(id, nil) {
				return
			}
		}
	}
}

// readEuros returns the amount of each ID.
func (l *ledgerFile) readEuros(ctx context.Context, key string) (map[string]string, error) {
	rows, err := l.tables.QueryContext(ctx, "SELECT id, amount FROM euros WHERE key = ?", key)
	if err != nil {
		return nil, err
	}
	defer rows.Close()

	amounts := map[string]string{}
	for rows.Next() {
		var id, amount string
		if err := rows.Scan(&id, &amount); err != nil {
			return nil, err
		}
		amounts[id] = amount
	}
	return amounts, rows.Err()
}

// ledgerCallers write to a fifth of the keys, and look for each entry in the table that they are served. They panic if
// a write fails or a row is missing.
type ledgerCallers struct {
	ledger  *ledgerFile
	running sync.WaitGroup
	stopped atomic.Bool
	served  atomic.Int64

	mu    sync.RWMutex // Each write holds it for reading, so use waits for the writes that are under way.
	write ledgerWrite
	table string
}

func (c *ledgerCallers) use(table string, views ...ledgerView) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.table, c.write = table, waitingFor(views...)
}

func (c *ledgerCallers) start(ctx context.Context) {
	for caller := range 4 {
		c.running.Go(func() {
			for n := 0; !c.stopped.Load(); n++ {
				assert.PanicOn(c.writeAndRead(ctx, ledgerKey(2*caller+n%2), storetest.Entry{ID: rand.Text(), N: n}))
				time.Sleep(10 * time.Millisecond)
			}
		})
	}
}

func (c *ledgerCallers) writeAndRead(ctx context.Context, key string, e storetest.Entry) error {
	c.mu.RLock()
	defer c.mu.RUnlock()

	outcomes, err := c.write.Provide(c.ledger).Call(ctx, key, []storetest.Entry{e})
	if err != nil || outcomes[0].Status != projected.Projected {
		return err
	}

	c.served.Add(1)
	return c.ledger.tables.QueryRowContext(ctx, "SELECT id FROM "+c.table+" WHERE key = ? AND id = ?", key, e.ID).Scan(new(string))
}

func (c *ledgerCallers) stop() {
	c.stopped.Store(true)
	c.running.Wait()
}
