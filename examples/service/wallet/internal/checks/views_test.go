package checks_test

import (
	"context"
	"database/sql"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/audit"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/backends/mongodb"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/schedule"
)

func writeStatement(ctx context.Context, tx *sqlite.Tx, entries []goferry.Entry[Posted]) error {
	for _, entry := range entries {
		for _, event := range entry.Events {
			if _, err := tx.Exec(ctx, "INSERT INTO statement VALUES (?, ?, ?)", entry.Key, entry.Offset, event.Cents); err != nil {
				return err
			}
		}
	}
	return nil
}

// The table has no unique index, so it would show a duplicate.
func TestTxViewAndAudit(t *testing.T) {
	t.Parallel()
	ctx, path := t.Context(), filepath.Join(t.TempDir(), "wallets.db")
	db := connect(t, "sqlite:"+path)
	tables, err := sql.Open("sqlite", path+"?_pragma=busy_timeout(60000)")
	assert.Must(t, err)
	defer tables.Close()
	_, err = tables.Exec("CREATE TABLE statement (wallet, pos, cents)")
	assert.Must(t, err)

	wallet := definition()
	wallet.Views = append(wallet.Views, goferry.TxView("statement", writeStatement))
	lossy := faults.New(faults.Plan{Commit: faults.Mix{Lost: faults.Rate{N: 1, M: 3}, Late: faults.Rate{N: 1, M: 4}}})
	wallets := openWallets(t, goferry.WithFaults(db, lossy), wallet)
	for id := range 10 {
		assert.Must(t, deposit(t, wallets, "alice", fmt.Sprint(id)).ViewErr)
	}
	lossy.Land()
	settle(t, wallets)

	_, err = tables.Exec("DELETE FROM statement WHERE pos = 3")
	assert.Must(t, err)
	view, keys := audit.Service(db.Kind("wallet"), wallet, "statement", func(_ context.Context, entries []goferry.Entry[Posted]) (map[string]bool, error) {
		found := map[string]bool{}
		for _, e := range entries {
			var rows int
			if err := tables.QueryRow("SELECT count(*) FROM statement WHERE pos = ?", e.Offset).Scan(&rows); err != nil {
				return nil, err
			}
			if rows > 0 {
				found[e.ID] = rows == 1
			}
		}
		return found, nil
	})
	for _, missing := range []int{1, 0} {
		got, err := view.Rebuild(ctx, keys(ctx))
		if want := (audit.Summary{Keys: 1, Entries: 10, Missing: missing, Mended: missing}); err != nil || got != want {
			t.Errorf("got %v, %v, want %v", got, err, want)
		}
	}
}

func TestViewsOnEveryStore(t *testing.T) {
	t.Parallel()
	onEveryStore(t, func(t *testing.T, store string) {
		t.Run("transaction types", func(t *testing.T) { testTxTypes(t, store) })
		t.Run("stored data", func(t *testing.T) { testStoredData(t, store) })
		t.Run("shared subscription", func(t *testing.T) { testSharedSubscription(t, store) })
	})
}

func viewOn[Tx any]() goferry.View[Posted] {
	return goferry.TxView("v", func(context.Context, Tx, []goferry.Entry[Posted]) error { return nil })
}

func testTxTypes(t *testing.T, store string) {
	db := connect(t, store)
	for prefix, views := range map[string][]goferry.View[Posted]{
		"":         {viewOn[any]()},
		"sqlite":   {viewOn[*sqlite.Tx]()},
		"postgres": {viewOn[postgres.Tx](), viewOn[*postgres.Batch]()},
		"mongodb":  {viewOn[mongodb.Tx](), viewOn[*mongodb.Batch]()},
		"none":     {viewOn[*sql.Tx](), viewOn[sqlite.Tx](), viewOn[fmt.Stringer]()},
	} {
		for i, view := range views {
			d := goferry.Define("types", decide, evolve)
			d.Commands, d.Views, d.Retry = definition().Commands, []goferry.View[Posted]{view}, patiently
			if strings.HasPrefix(store, prefix) {
				wallets := openWallets(t, db, d)
				deposit(t, wallets, "alice", fmt.Sprint(prefix, i))
				settle(t, wallets)
				assert.Must(t, wallets.Close(t.Context()))
			} else if _, err := goferry.Open(t.Context(), db, d); err == nil || !strings.Contains(err.Error(), "transaction type") {
				t.Errorf("%s view %d: got %v, want an error about its transaction type", prefix, i, err)
			}
		}
	}
}

var patiently = schedule.Exponential(10 * time.Millisecond).Capped(time.Second).And(schedule.Recurs(100))

// deposit resubmits as a client would, because a batch can time out on an overloaded machine.
func deposit(t *testing.T, wallets *Wallets, key, id string) goferry.Result[Posted] {
	t.Helper()
	result, err := schedule.Retry(t.Context(), patiently, func(ctx context.Context) (goferry.Result[Posted], error) {
		return wallets.Submit(ctx, key, id, Deposit{1})
	})
	if err != nil {
		t.Error(err)
	}
	return result
}

// Normally there are no duplicates, and without ownership about half. The bound allows for the
// takeovers of an overloaded machine; the root package asserts zero in virtual time.
func testSharedSubscription(t *testing.T, store string) {
	const each = 40
	var distinct, duplicates atomic.Int64
	var seen sync.Map
	wallet := definition()
	wallet.Views = append(wallet.Views, goferry.Subscription("count", func(_ context.Context, e goferry.Entry[Posted]) error {
		if _, again := seen.LoadOrStore(e.ID, true); again {
			duplicates.Add(1)
		} else {
			distinct.Add(1)
		}
		return nil
	}))
	services := []*Wallets{openWallets(t, connect(t, store), wallet), openWallets(t, connect(t, store), wallet)}
	var callers sync.WaitGroup
	for n := range clients {
		callers.Go(func() {
			for i := range each {
				deposit(t, services[i%2], fmt.Sprint(n%accounts), fmt.Sprint(n, "-", i))
			}
		})
	}
	callers.Wait()
	settle(t, services[0])
	if got := duplicates.Load(); got > clients*each/5 {
		t.Errorf("got %d duplicates of %d entries", got, clients*each)
	}
	if got := distinct.Load(); got != clients*each {
		t.Errorf("got %d entries, want %d", got, clients*each)
	}
}
