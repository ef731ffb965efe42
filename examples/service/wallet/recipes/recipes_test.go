package recipes

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	_ "github.com/jackc/pgx/v5/stdlib"
	"google.golang.org/protobuf/types/known/apipb"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/examples/protobuf"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/instances"
	"github.com/goferry/goferry/projected"
)

// counter defines a service whose commands are its events, and whose state counts them.
func counter[E any](name string, views ...goferry.View[E]) goferry.Definition[int, E, E] {
	d := goferry.Define(name, func(_ int, e E) ([]E, error) { return []E{e}, nil }, func(n int, _ E) int { return n + 1 })
	d.Views = views

	return d
}

func open[S, C, E any](t *testing.T, db goferry.DB, d goferry.Definition[S, C, E]) *goferry.Service[S, C, E] {
	t.Helper()

	d.Logger = slog.New(slog.DiscardHandler)
	s, err := goferry.Open(t.Context(), db, d)
	assert.Must(t, err)
	t.Cleanup(func() { assert.NoError(t, s.Close(context.Background())) })

	return s
}

func bubble(t *testing.T, test func(t *testing.T, db goferry.DB)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { test(t, goferry.Memory()) })
}

func TestRenamingAField(t *testing.T) {
	type original struct{ Amount int64 }
	type naive struct{ Cents int64 }

	bubble(t, func(t *testing.T, db goferry.DB) {
		ctx := t.Context()
		old, tagged, untagged := open(t, db, counter[original]("pay")), open(t, db, counter[Paid]("pay")), open(t, db, counter[naive]("pay"))

		assert.Must(t, assert.Err(old.Submit(ctx, "k", "1", original{1})))
		assert.Must(t, assert.Err(tagged.Submit(ctx, "k", "2", Paid{2})))
		assert.Must(t, assert.Err(old.History(ctx, "k", 0, 9)))
		assert.Must(t, assert.Err(tagged.History(ctx, "k", 0, 9)))

		// After one event without the tag, neither build can read the whole key.
		assert.Must(t, assert.Err(untagged.Submit(ctx, "k", "3", naive{4})))
		assert.Equal(t, errors.Is(assert.Err(old.History(ctx, "k", 0, 9)), backends.ErrUndecodable), true)
		assert.Equal(t, errors.Is(assert.Err(untagged.History(ctx, "k", 0, 9)), backends.ErrUndecodable), true)

		var sum atomic.Int64
		repaired := open(t, db, counter("pay", goferry.Subscription("sum", func(_ context.Context, e goferry.Entry[RepairedPaid]) error {
			sum.Add(e.Events[0].Cents)
			return nil
		})))
		assert.Must(t, repaired.WaitIdle(ctx))
		assert.Equal(t, sum.Load(), 7)
	})
}

func TestProtobuf(t *testing.T) {
	type message = protobuf.Proto[*apipb.Mixin]

	bubble(t, func(t *testing.T, db goferry.DB) {
		_, err := goferry.Open(t.Context(), db, counter[*apipb.Mixin]("bare"))
		assert.Equal(t, strings.Contains(fmt.Sprint(err), "protojson"), true)

		decide := func(_, m message) ([]message, error) { return []message{m}, nil }
		evolve := func(state, m message) message {
			return message{Message: &apipb.Mixin{Name: state.Message.GetName() + m.Message.GetName(), Root: "r"}}
		}
		s := open(t, db, goferry.Define("wrapped", decide, evolve))

		for _, name := range []string{"a", "b", "a"} { // The third is a retry.
			assert.Must(t, assert.Err(s.Submit(t.Context(), "k", name, message{Message: &apipb.Mixin{Name: name, Root: "r"}})))
		}

		state, _, err := s.State(t.Context(), "k")
		assert.Must(t, err)
		assert.Equal(t, state.Message.GetName(), "ab")
	})
}

func TestStateAt(t *testing.T) {
	bubble(t, func(t *testing.T, db goferry.DB) {
		ctx, s, start := t.Context(), open(t, db, counter[int]("count")), time.Now()

		add := func(ids ...string) {
			for _, id := range ids {
				time.Sleep(time.Hour)
				assert.Must(t, assert.Err(s.Submit(ctx, "k", id, 0)))
			}
		}
		at := func(minutes time.Duration) string {
			return fmt.Sprint(StateAt(ctx, s, func(n, _ int) int { return n + 1 }, "k", start.Add(minutes*time.Minute)))
		}

		add("a", "b", "c")
		assert.Equal(t, at(30)+at(150)+at(999), "0 <nil>2 <nil>3 <nil>")

		assert.Must(t, assert.Err(s.Trim(ctx, "k", 1)))
		assert.Equal(t, at(150), "0 goferry: trimmed")

		assert.Must(t, s.Delete(ctx, "k"))
		add("d")
		assert.Equal(t, at(150), "0 goferry: trimmed")
		assert.Equal(t, at(200)+at(999), "0 <nil>1 <nil>")
	})
}

func TestTenants(t *testing.T) {
	bubble(t, func(t *testing.T, db goferry.DB) {
		ctx, wallets := t.Context(), open(t, db, counter[int]("wallet"))

		for _, tenant := range []string{"acme", "acme/eu", "acme2"} {
			assert.Must(t, assert.Err(wallets.Submit(ctx, TenantKey(tenant, "alice"), "1", 0)))
		}

		page, err := wallets.ListKeys(ctx, TenantKey("acme", ""), "", 100)
		assert.Must(t, err)
		assert.Equal(t, slices.Equal(page, []string{"acme/alice"}), true)
	})
}

func TestRetryAfterAPriceChange(t *testing.T) {
	bubble(t, func(t *testing.T, db goferry.DB) {
		sales := open(t, db, counter[Buy]("sales"))

		for _, price := range []int64{500, 700} {
			entry, err := buy(t.Context(), sales, "friday", "1", "A1", price)
			assert.Must(t, err)
			assert.Equal(t, entry.Events[0].Cents, 500)
		}

		entry, err := buy(t.Context(), sales, "friday", "1", "B2", 500)
		assert.Equal(t, errors.Is(err, goferry.ErrMismatch) && entry.Events == nil, true)
	})
}

func TestOnPostgreSQL(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a PostgreSQL server")
	}
	t.Parallel()

	pool, err := pgxpool.New(t.Context(), instances.Postgres(t).ConnString("postgres"))
	assert.Must(t, err)
	t.Cleanup(pool.Close)
	assert.Must(t, postgres.Migrate(t.Context(), pool, postgres.Config{}))

	db, err := postgres.Open(t.Context(), pool, postgres.Config{})
	assert.Must(t, err)
	t.Cleanup(func() { assert.NoError(t, db.Close()) })

	tables, err := openPool("pgx", pool.Config().ConnString(), 8)
	assert.Must(t, err)
	t.Cleanup(func() { assert.NoError(t, tables.Close()) })
	assert.Must(t, assert.Err(tables.Exec("CREATE TABLE buyer (name text)")))

	t.Run("database/sql", func(t *testing.T) { testSQLViews(t, db, tables) })
	t.Run("many keys", func(t *testing.T) { testManyKeysShareThePool(t, db, tables) })
	t.Run("finished keys", func(t *testing.T) { testRevenueAfterATrim(t, db, tables) })
	t.Run("repair", func(t *testing.T) { testRepairOfApplied(t, db, tables) })
	t.Run("NUL", func(t *testing.T) { testNUL(t, db, tables) })
}

func testNUL(t *testing.T, db goferry.DB, tables *sql.DB) {
	buyers := func(clean func(string) string) goferry.View[string] {
		return goferry.TxView("buyers", func(_ context.Context, batch *postgres.Batch, entries []goferry.Entry[string]) error {
			for _, entry := range entries {
				for _, name := range entry.Events {
					batch.Queue("INSERT INTO buyer VALUES ($1)", clean(name))
				}
			}

			return nil
		})
	}

	naive := open(t, db, counter("names", buyers(strings.Clone)))
	result, err := naive.Submit(t.Context(), "k", "1", "a\x00b")
	assert.Must(t, err)
	assert.Equal(t, result.Status, projected.Committed)
	assert.Must(t, naive.Close(t.Context()))

	names := goferry.Define("names", decideName, func(_, name string) string { return name })
	names.Version, names.Views = 1, append(names.Views, buyers(storable))
	fixed := open(t, db, names)

	_, err = fixed.Submit(t.Context(), "k", "2", "c\x00d")
	assert.Equal(t, errors.Is(err, ErrName), true)
	assert.Must(t, fixed.WaitIdle(t.Context()))

	var stored string
	assert.Must(t, tables.QueryRow("SELECT string_agg(name, ',') FROM buyer").Scan(&stored))
	assert.Equal(t, stored, "a\uFFFDb")
}
