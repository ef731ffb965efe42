package postgres

import (
	"context"
	"hash/crc32"
	"slices"
	"sync/atomic"

	"github.com/jackc/pgx/v5/pgxpool"
)

// synchronous is an SQL condition: commits of this session wait for a standby.
const synchronous = `(current_setting('synchronous_standby_names') <> '' AND current_setting('synchronous_commit') NOT IN ('off', 'local'))`

// barrier makes a transaction wait for the synchronous standby, which it does only if it has
// written to the WAL. Unlike a write to a table, a message needs no lock and no privilege.
const barrier = `SELECT pg_logical_emit_message(true, 'goferry', ''::text)`

// confirm waits until the synchronous standby has all that was visible before the call. A commit
// whose wait for the standby was interrupted is visible, although a failover would lose it.
func (d *DB) confirm(ctx context.Context) error { return d.barriers.Do(ctx, struct{}{}) }

func (d *DB) commitBarrier(ctx context.Context, batch []struct{}) []error {
	return slices.Repeat([]error{d.transactOnce(ctx, asSession, statement{sql: barrier})}, len(batch))
}

// unconfirmed counts the commits of records whose outcome was unknown, by a hash of the key. The
// engine cannot see a duplicate inside a record's body, so the next read of such a key confirms it.
type unconfirmed [1024]struct{ commits, confirmed atomic.Uint32 }

func (u *unconfirmed) of(key string) (commits, confirmed *atomic.Uint32) {
	counts := &u[crc32.ChecksumIEEE([]byte(key))%uint32(len(u))]
	return &counts.commits, &counts.confirmed
}

// confirmRecord calls confirm if a commit of key has had an unknown outcome since the last time.
func (d *DB) confirmRecord(ctx context.Context, key string) error {
	commits, confirmed := d.unconfirmed.of(key)
	n := commits.Load()
	if n == confirmed.Load() {
		return nil
	}
	err := d.confirm(ctx)
	if err == nil {
		confirmed.Store(n)
	}
	return err
}

// leaveStandby closes the idle connections of pool that lead to a standby, so that the next Open may
// find the primary.
func leaveStandby(pool *pgxpool.Pool, pooled bool, config Config) {
	c := newConns(pool, pooled, config.Timeout)
	c.probeIdle(isWritable)
	c.close()
}
