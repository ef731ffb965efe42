package sqlite_test

import (
	"context"
	"database/sql"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/isolation"
	"github.com/goferry/goferry/schedule"
)

func TestIsolationOfKeys_WhileManyAreStuck(t *testing.T) {
	t.Parallel()
	slow(t)
	isolation.Run(t, isolation.Store{
		Open:    func(t *testing.T) goferry.DB { return open(t, newFile(t), sqlite.Config{}) },
		TxViews: map[string]func(isolation.Hold) goferry.View[isolation.Command]{"Tx": isolation.TxView[*sqlite.Tx]},
	})
}

// It is not parallel, because its load needs the processor.
func TestRecoveryOfStores_AfterEachFault(t *testing.T) {
	slow(t)
	path := newFile(t)
	db := open(t, path, sqlite.Config{})
	other, err := sql.Open("sqlite", path+"?_pragma=busy_timeout(60000)&_txlock=immediate")
	assert.Must(t, err)
	defer other.Close()
	_, err = other.Exec("CREATE TABLE shown (key TEXT)")
	assert.Must(t, err)
	var hanging, slowCommits atomic.Bool
	var slowed atomic.Uint64 // The last transaction that was made slow.
	isolation.Recover(t, isolation.Site{
		DB: db,
		// The race detector slows SQLite itself, which is Go code, so that the full load would saturate it without any fault.
		Costly: underRaceDetector,
		View: goferry.TxView("view", func(ctx context.Context, tx *sqlite.Tx, entries []goferry.Entry[isolation.Command]) (err error) {
			if hanging.Load() && isolation.Hangs(entries[0].Key) {
				return schedule.Sleep(ctx, time.Hour)
			}
			if n := db.Stats().Transactions; slowCommits.Load() && slowed.Swap(n) != n {
				time.Sleep(600 * time.Millisecond)
			}
			for _, entry := range entries {
				_, err = tx.Exec(ctx, "INSERT INTO shown VALUES (?)", entry.Key)
			}
			return err
		}),
		Rows: func() (n int) {
			assert.Must(t, other.QueryRow("SELECT count(*) FROM shown").Scan(&n))
			return n
		},
		Faults: map[string]func() func(){
			"hanging view": isolation.Switch(&hanging),
			"slow commits": isolation.Switch(&slowCommits),
			"locked file": func() func() { // As by a migration, or a frozen process.
				tx, err := other.Begin()
				assert.Must(t, err)
				return func() { assert.NoError(t, tx.Rollback()) }
			},
		},
	})
}
