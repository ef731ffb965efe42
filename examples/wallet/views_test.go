package main

import (
	"context"
	"database/sql"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/audit"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/backends/sqlite"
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
	must(t, err)
	defer tables.Close()
	_, err = tables.Exec("CREATE TABLE statement (wallet, pos, cents)")
	must(t, err)

	wallet := definition()
	wallet.Views = append(wallet.Views, goferry.TxView("statement", writeStatement))
	lossy := faults.New(faults.Plan{Commit: faults.Mix{Lost: faults.Rate{N: 1, M: 3}, Late: faults.Rate{N: 1, M: 4}}})
	wallets := openWallets(t, goferry.WithFaults(db, lossy), wallet)
	for id := range 10 {
		result, err := wallets.Submit(ctx, "alice", fmt.Sprint(id), Deposit{1})
		must(t, err)
		must(t, result.ViewErr)
	}
	lossy.Land()

	_, err = tables.Exec("DELETE FROM statement WHERE pos = 3")
	must(t, err)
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

// Normally there are no duplicates, and without ownership about half. The bound allows for the
// takeovers of an overloaded machine; the root package asserts zero in virtual time.
func TestTwoServicesShareASubscription(t *testing.T) {
	t.Parallel()
	onEveryStore(t, func(t *testing.T, store string) {
		const each = 40
		var delivered atomic.Int64
		wallet := definition()
		wallet.Views = append(wallet.Views, goferry.Subscription("count", func(context.Context, goferry.Entry[Posted]) error {
			delivered.Add(1)
			return nil
		}))
		services := []*Wallets{openWallets(t, connect(t, store), wallet), openWallets(t, connect(t, store), wallet)}
		var callers sync.WaitGroup
		for n := range clients {
			callers.Go(func() {
				for i := range each {
					if _, err := services[i%2].Submit(t.Context(), fmt.Sprint(n%accounts), fmt.Sprint(n, "-", i), Deposit{1}); err != nil {
						t.Error(err)
					}
				}
			})
		}
		callers.Wait()
		must(t, services[0].WaitIdle(t.Context()))
		duplicates := delivered.Load() - clients*each
		if t.Logf("%d duplicates", duplicates); duplicates < 0 || duplicates > clients*each/5 {
			t.Errorf("got %d deliveries of %d entries", delivered.Load(), clients*each)
		}
	})
}
