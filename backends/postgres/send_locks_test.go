package postgres_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
)

// smallestDefault gives a pool the default size of machines with up to four cores.
func smallestDefault(c *pgxpool.Config) { c.MaxConns = 4 }

// Laws StuckKeys and HangingTransactions: the keys below stuck are stuck until the others have
// finished, and have no deadline. There are more of them than connections and workers.
func TestStuckKeys_FailNoOthers(t *testing.T) {
	t.Parallel()
	const keys, stuck, rounds = 100, 10, 3
	const lockLogs = "SELECT FROM SCHEMA.log WHERE key::int < 10 FOR UPDATE"
	var hang atomic.Bool
	hanging := projected.InTx("kit", func(s *shownLogs, ctx context.Context, tx postgres.Tx, key string, rows entries) error {
		if hang.Load() && assert.Value(strconv.Atoi(key)) < stuck {
			if _, err := tx.Exec(ctx, "SELECT pg_sleep(60)"); err != nil {
				return err
			}
		}
		return s.show(ctx, tx, key, rows)
	})
	locking := projected.InTx("kit", func(s *shownLogs, ctx context.Context, b *postgres.Batch, key string, rows entries) error {
		b.Queue(s.db.In("UPDATE SCHEMA.shown SET id = id WHERE key = $1"), key)
		return s.queue(ctx, b, key, rows)
	})
	withoutView := inBatch
	withoutView.Commit = (*shownLogs).Commit
	for name, tt := range map[string]struct {
		view shownView
		lock string
	}{
		"locked logs":         {withoutView, lockLogs},
		"locked logs, Batch":  {inBatch, lockLogs},
		"locked logs, Tx":     {inTable, lockLogs},
		"locked rows of view": {locking, "SELECT FROM SCHEMA.shown WHERE key::int < 10 FOR UPDATE"},
		"hanging Tx":          {hanging, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if testing.Short() && name != "locked logs" {
				t.Skip("waits for lock timeouts")
			}
			s := newShownLogs(newDB(t, smallestDefault))
			write := s.pipelineOf(tt.view)
			submit(t, write, keys, "first")
			drain(t, write, numbered(keys)...)
			release := func() { hang.Store(false) }
			if tt.lock != "" {
				release = inOpenTx(t, s.db.In(tt.lock))
			} else {
				hang.Store(true)
			}
			ctx, cancel := context.WithCancel(t.Context())
			var blocked sync.WaitGroup
			for key := range stuck {
				blocked.Go(func() {
					for ctx.Err() == nil {
						write.Call(ctx, fmt.Sprint(key), []string{"stuck"})
					}
				})
			}
			patient, stop := context.WithTimeout(t.Context(), storetest.Patience)
			defer stop()
			began := time.Now()
			assert.Must(t, errors.Join(concurrently(keys-stuck, func(n int) error {
				for _, id := range numbered(rounds) {
					if _, err := write.Call(patient, fmt.Sprint(stuck+n), []string{id}); err != nil {
						return err
					}
				}
				return nil
			})...))
			t.Logf("the healthy keys took %v", time.Since(began))
			drain(t, write, numbered(keys)[stuck:]...)
			cancel()
			blocked.Wait()
			release()
			for _, key := range numbered(stuck) {
				storetest.Until(t, "a key that was stuck", func() bool {
					got, err := write.Call(t.Context(), key, []string{"stuck"})
					return err == nil && got[0].Status == projected.Projected
				})
			}
			s.wantRows(t, keys+stuck+(keys-stuck)*rounds)
		})
	}
}

// A commit times out while it waits for the turn of its view. It does not queue with the stuck keys for that.
func TestStuckKeys_WaitingForTheTurnSetsNoKeyApart(t *testing.T) {
	t.Parallel()
	s := newShownLogs(newDB(t, smallestDefault))
	submit(t, s.pipelineOf(inBatch), 1, "first")
	read := assert.Value(s.Read(t.Context(), "0"))
	assert.Must(t, s.db.BesideStuckKeys(t.Context(), func() error {
		_, err := inBatch.Commit(s, t.Context(), "0", read, appended(read))
		return err
	}))
	s.wantRows(t, 2)
}

// Law StuckKeys: a tenth of 1,000 rows are locked. One timeout and one query find them all.
func TestLockedRowsLeaveTheirStatement(t *testing.T) {
	t.Parallel()
	db, keys := newDB(t, nil), numbered(1000)
	assert.Must(t, errors.Join(db.CommitTogether(t.Context(), keys, nil)...))
	var fences []backends.Fence
	for _, key := range keys {
		fences = append(fences, assert.Value(db.Kind("test").Read(t.Context(), key)).Fence)
	}
	unlock := inOpenTx(t, db.In("SELECT FROM SCHEMA.record WHERE key::int < 100 FOR UPDATE"))
	defer unlock()
	before := db.Stats().Transactions
	errs := db.UpdateAroundLocks(t.Context(), keys, fences)
	assert.Must(t, errors.Join(errs[100:]...))
	assert.Equal(t, printed(slices.Contains(errs[:100], nil), db.Stats().Transactions-before), "false 2")
}
