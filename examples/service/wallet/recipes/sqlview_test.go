package recipes

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"regexp"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/sim/servicesim"
)

func totalTable(name string) string {
	return "CREATE TABLE " + name + " (account text PRIMARY KEY, cents bigint NOT NULL)"
}

func sumOf(t *testing.T, tables *sql.DB, table string) string {
	t.Helper()
	return query(t, tables, "SELECT sum(cents) FROM "+table)
}

func pay(t *testing.T, s *goferry.Service[int, Paid, Paid], account string, cents int64) {
	t.Helper()
	assert.Must(t, assert.Err(s.Submit(t.Context(), account, fmt.Sprint(cents), Paid{cents})))
}

func TestSQLViews(t *testing.T) {
	bubble(t, func(t *testing.T, db goferry.DB) { testSQLViews(t, db, openTables(t, tempFile(t))) })
}

// Two views share the table applied, and a third is built from the history.
func testSQLViews(t *testing.T, db goferry.DB, tables *sql.DB) {
	exec(t, tables, appliedTable, totalTable("total"), totalTable("report"), totalTable("total_2"))

	payments := counter[Paid]("payments")
	payments.Views = append(payments.Views, sqlView(tables, "totals", addTo("total")))
	payments.Views = append(payments.Views, sqlView(tables, "reports", addTo("report")))
	s := open(t, db, payments)

	// The views must forget this payment, as a rebuild does.
	pay(t, s, "alice", 100)
	assert.Must(t, errors.Join(settle(t, s), s.Delete(t.Context(), "alice")))

	for _, cents := range []int64{1, 2, 2, 4} { // The third is a retry.
		pay(t, s, "alice", cents)
	}
	assert.Must(t, settle(t, s))

	redelivered, err := s.History(t.Context(), "alice", 0, 9)
	assert.Must(t, err)
	assert.Must(t, applyOnce(t.Context(), tables, "totals", redelivered, addTo("total")))

	payments.Views = append(payments.Views, sqlView(tables, "totals@2", addTo("total_2")))
	assert.Must(t, settle(t, open(t, db, rebuilt(payments))))

	for _, table := range []string{"total", "report", "total_2"} {
		assert.Equal(t, table+" "+sumOf(t, tables, table), table+" 7")
	}
}

// Without the limit of openPool, each of these keys would open a connection.
func testManyKeysShareThePool(t *testing.T, db goferry.DB, tables *sql.DB) {
	exec(t, tables, "DROP TABLE IF EXISTS applied, total", appliedTable, totalTable("total"))

	var exceeded atomic.Bool
	add := func(ctx context.Context, tx *sql.Tx, entry goferry.Entry[Paid]) error {
		if tables.Stats().OpenConnections > 8 {
			exceeded.Store(true)
		}

		return addTo("total")(ctx, tx, entry)
	}

	var requests []goferry.Request[Paid]
	for account := range 300 {
		requests = append(requests, goferry.Request[Paid]{Key: fmt.Sprint(account), ID: "1", Command: Paid{1}})
	}

	s := open(t, db, counter("many", sqlView(tables, "totals", add)))
	_, errs := s.SubmitAll(t.Context(), requests)
	assert.Must(t, errors.Join(errs...))
	assert.Must(t, settle(t, s))

	assert.Equal(t, exceeded.Load(), false)
	assert.Equal(t, sumOf(t, tables, "total"), "300")
}

// The statement in the changelog converts a table without the column view, while old processes keep writing to it.
func testRepairOfApplied(t *testing.T, db goferry.DB, tables *sql.DB) {
	const oldInsert = "INSERT INTO applied (uid) VALUES ('%s') ON CONFLICT DO NOTHING"

	exec(t, tables, "DROP TABLE IF EXISTS applied, total, report", "CREATE TABLE applied (uid text PRIMARY KEY)")
	exec(t, tables, totalTable("total"), totalTable("report"))

	// An old process applies one entry before the repair, and one after it.
	old := open(t, db, counter[Paid]("repaired"))
	before, err := old.Submit(t.Context(), "alice", "1", Paid{1})
	assert.Must(t, err)
	after, err := old.Submit(t.Context(), "alice", "2", Paid{2})
	assert.Must(t, err)

	page, err := os.ReadFile("../../../../docs/history/older-releases.md")
	assert.Must(t, err)
	repair := regexp.MustCompile(`ALTER TABLE applied [^;]*;`).Find(page)
	exec(t, tables, fmt.Sprintf(oldInsert, before.UID()), string(repair), fmt.Sprintf(oldInsert, after.UID()))
	exec(t, tables, "INSERT INTO total VALUES ('alice', 3)")

	s := open(t, db, counter("repaired", sqlView(tables, "totals", addTo("total")), sqlView(tables, "reports@2", addTo("report"))))
	pay(t, s, "alice", 4)
	assert.Must(t, settle(t, s))

	assert.Equal(t, sumOf(t, tables, "total"), "7")
	assert.Equal(t, sumOf(t, tables, "report"), "7")
}

func TestSQLViewsUnderFaults(t *testing.T) {
	t.Parallel()
	tables := openTables(t, tempFile(t), appliedTable, totalTable("total"))
	exec(t, tables, "PRAGMA journal_mode = WAL", "PRAGMA synchronous = NORMAL") // These only speed up the test.

	payments := servicesim.For(counter[Paid]("payments"), rapid.SampledFrom([]Paid{{1}, {10}}))

	// All models share the tables, so each has its own view name and accounts. The mutex keeps the simulation's
	// goroutines from waiting for the connection, which belongs to no history.
	var mu sync.Mutex
	var models atomic.Int64

	payments.View = func() (func(context.Context, goferry.Entry[Paid]) error, func() any) {
		view := fmt.Sprint("model", models.Add(1))
		add := func(ctx context.Context, tx *sql.Tx, entry goferry.Entry[Paid]) error {
			entry.Key = view
			return addTo("total")(ctx, tx, entry)
		}

		handle := func(ctx context.Context, entry goferry.Entry[Paid]) error {
			mu.Lock()
			defer mu.Unlock()
			return applyOnce(context.WithoutCancel(ctx), tables, view, []goferry.Entry[Paid]{entry}, add)
		}
		contents := func() any {
			return query(t, tables, "SELECT coalesce(sum(cents), 0) FROM total WHERE account = '"+view+"'")
		}

		return handle, contents
	}
	payments.WantView = func(o servicesim.Outcome) any {
		var sum int64
		for _, entry := range payments.Entries(o) {
			for _, paid := range entry.Events {
				sum += paid.Cents
			}
		}

		return fmt.Sprint(sum)
	}

	servicesim.Check(t, payments)
}

// The steps of docs/service/deploying.md, twice in a row, with payments through every running build.
func TestChangingAReadModel(t *testing.T) {
	bubble(t, func(t *testing.T, db goferry.DB) {
		ctx := t.Context()
		tables := openTables(t, tempFile(t), appliedTable, totalTable("total_1"))
		version := func(n int) goferry.View[Paid] {
			return sqlView(tables, fmt.Sprint("totals@", n), addTo(fmt.Sprint("total_", n)))
		}

		var last, sum int64
		payThrough := func(builds ...*goferry.Service[int, Paid, Paid]) {
			last++
			sum += last
			for _, build := range builds { // The second build gets a retry.
				pay(t, build, fmt.Sprint("account", last%3), last)
			}
		}

		current := open(t, db, counter("payments", version(1)))
		payThrough(current)

		for n := 2; n <= 3; n++ {
			oldTable, newTable := fmt.Sprint("total_", n-1), fmt.Sprint("total_", n)

			// Without its table, the new view stands for a backfill that takes long.
			both := open(t, db, counter("payments", version(n-1), version(n)))
			payThrough(current, both)
			payThrough(both, current)
			assert.Equal(t, sumOf(t, tables, oldTable), fmt.Sprint(sum))

			assert.Must(t, current.Close(ctx))
			time.Sleep(time.Second)
			deployed := time.Now()
			time.Sleep(time.Second)
			assert.ErrorIs(t, both.Health(ctx, time.Since(deployed)), projected.ErrLate)

			exec(t, tables, totalTable(newTable))
			awaitDeployment(t, both, deployed)
			assert.Equal(t, sumOf(t, tables, newTable), fmt.Sprint(sum))

			current = open(t, db, counter("payments", version(n)))
			payThrough(current, both)
			assert.Must(t, both.Close(ctx))
			payThrough(current)

			assert.Must(t, current.DropView(ctx, fmt.Sprint("totals@", n-1)))
			exec(t, tables, "DROP TABLE "+oldTable, fmt.Sprintf("DELETE FROM applied WHERE view = 'totals@%d'", n-1))
			assert.Must(t, errors.Join(settle(t, current), current.Health(ctx, time.Second)))
			assert.Equal(t, sumOf(t, tables, newTable), fmt.Sprint(sum))
		}

		// A rollback beyond the last step builds the dropped view again, under its old name.
		exec(t, tables, totalTable("total_2"))
		assert.Must(t, settle(t, open(t, db, counter("payments", version(2), version(3)))))
		assert.Equal(t, sumOf(t, tables, "total_2"), fmt.Sprint(sum))
	})
}

// A single instance stops before its next build opens.
func TestWaitingForADeploymentWithoutOverlap(t *testing.T) {
	bubble(t, func(t *testing.T, db goferry.DB) {
		ctx := t.Context()
		tables := openTables(t, tempFile(t), appliedTable)

		previous := open(t, db, counter[Paid]("payments"))
		pay(t, previous, "alice", 5)
		assert.Must(t, previous.Close(ctx))
		stopped := time.Now()
		time.Sleep(time.Second)

		// Without its table, the view stands for a backfill that takes long.
		next := open(t, db, counter("payments", sqlView(tables, "totals", addTo("total"))))
		time.Sleep(time.Millisecond) // Open takes no virtual time.
		deployed := time.Now()

		time.Sleep(time.Minute)
		assert.NoError(t, next.Health(ctx, time.Since(stopped))) // This is the mistake that the manual warns of.
		assert.ErrorIs(t, next.Health(ctx, time.Since(deployed)), projected.ErrLate)

		exec(t, tables, totalTable("total"))
		awaitDeployment(t, next, deployed)
		assert.Equal(t, sumOf(t, tables, "total"), "5")
	})
}

// awaitDeployment waits as docs/service/deploying.md says, for at most an hour.
func awaitDeployment(t *testing.T, s *goferry.Service[int, Paid, Paid], deployed time.Time) {
	for s.Health(t.Context(), time.Since(deployed)) != nil && time.Since(deployed) < time.Hour {
		time.Sleep(time.Second)
	}
}
