package postgres

import (
	"context"
	"errors"
	"hash/crc32"
	"slices"
	"sync/atomic"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/stable/hint"
)

// synchronous is an SQL condition: commits of this session wait for a standby.
const synchronous = `(current_setting('synchronous_standby_names') <> '' AND current_setting('synchronous_commit') NOT IN ('off', 'local'))`

// barrier makes the commit of its transaction wait for the synchronous standby. A commit waits only if the transaction
// has written to the WAL, so barrier writes a logical decoding message. Unlike a write to a table, that needs no lock
// and no privilege.
const barrier = `SELECT pg_logical_emit_message(true, 'goferry', ''::text)`

// awaitStandby waits until the synchronous standby has everything that was visible when awaitStandby was called. That
// is needed because a commit whose wait for the standby was interrupted is visible, although a failover would lose it.
func (d *DB) awaitStandby(ctx context.Context) error { return d.barriers.Do(ctx, struct{}{}) }

// commitBarrier commits one barrier for a whole batch of calls of awaitStandby.
func (d *DB) commitBarrier(ctx context.Context, batch []struct{}) []error {
	err := d.transactOnce(ctx, sessionLockTimeout, statement{sql: barrier})
	return slices.Repeat([]error{err}, len(batch))
}

// unconfirmed counts the commits of records whose outcome was unknown, by a hash of the key. The standby may lack such
// a commit, and a caller that finds its input in the record would acknowledge it as a duplicate. The engine cannot see
// that happen, because it does not interpret a record's body. So the next read of such a key always waits for the
// standby.
type unconfirmed [1024]struct{ commits, confirmed atomic.Uint32 }

// countersOf returns the counters for the hash of key: the commits with an unknown outcome, and how many of them were
// followed by a successful awaitStandby.
func (u *unconfirmed) countersOf(key string) (commits, confirmed *atomic.Uint32) {
	counts := &u[crc32.ChecksumIEEE([]byte(key))%uint32(len(u))]
	return &counts.commits, &counts.confirmed
}

// noteFailure counts a commit of key that has failed with err, if its outcome is unknown. It may be visible although the
// synchronous standby lacks it, so the next read of the key must wait for the standby: see confirmRecord.
func (u *unconfirmed) noteFailure(key string, err error) {
	if errors.Is(err, backends.ErrUnknown) {
		commits, _ := u.countersOf(key)
		commits.Add(1)
	}
}

// confirmRecord waits for the standby if a commit of key has had an unknown outcome since the last such wait.
func (d *DB) confirmRecord(ctx context.Context, key string) error {
	commits, confirmed := d.unconfirmed.countersOf(key)
	n := commits.Load()
	if n == confirmed.Load() {
		return nil
	}

	if err := d.awaitStandby(ctx); err != nil {
		return err
	}
	confirmed.Store(n)
	return nil
}

var _ hint.ReadConfirmer = engine{}

// ConfirmReads implements [hint.ReadConfirmer]. Without a synchronous standby it sends nothing.
func (e engine) ConfirmReads(ctx context.Context) error {
	if !e.replicated.Load() {
		return nil
	}
	return classify(ctx, e.awaitStandby(ctx))
}

// closeStandbyConns closes the idle connections of pool that lead to a standby, so that the next Open may
// find the primary.
func closeStandbyConns(pool *pgxpool.Pool, pooled bool, config Config) {
	c := newConns(pool, pooled, config.Timeout)
	c.probeIdle(isWritable)
	c.close()
}
