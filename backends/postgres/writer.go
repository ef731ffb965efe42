package postgres

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/stable/share"
)

// place says where a record and its rows are.
type place struct{ kind, key string }

func (p place) at() place { return p }

// placesOf returns the kinds and keys of ops as arguments of a statement.
func placesOf[T interface{ at() place }](ops []T) (kinds, keys []string) {
	kinds, keys = make([]string, len(ops)), make([]string, len(ops))
	for i, op := range ops {
		kinds[i], keys[i] = op.at().kind, op.at().key
	}
	return kinds, keys
}

// commitOp is a commit. When it is done, record has the fence and the marker as stored.
type commitOp struct {
	place
	fence  int64
	record durable.StoredRecord
}

func (op *commitOp) size() int { return len(op.record.Body) }

// settleOp is a projection of a view or of rows, or a clear.
type settleOp struct {
	place
	fence int64
	view  []byte
	rows  []durable.StoredRow
}

func (op *settleOp) size() int { return len(op.view) + sizeOf(op.rows) }

// putOp is a put of rows.
type putOp struct {
	place
	rows []durable.StoredRow
}

// size counts the kind and the key once for every row, because they are sent with each.
func (op *putOp) size() int { return sizeOf(op.rows) + len(op.rows)*(len(op.kind)+len(op.key)) }

func sizeOf(rows []durable.StoredRow) (sum int) {
	for _, r := range rows {
		sum += len(r.ID) + len(r.Body)
	}
	return sum
}

func (d *DB) create(ctx context.Context, lock time.Duration, batch []*commitOp) []error {
	return together(ctx, d, batch, func(ctx context.Context, ops []*commitOp, errs []error) error {
		first := map[place]int{} // The first operation for each place. Only that one can create the record.
		var kinds, keys []string
		var behind []bool
		var bodies [][]byte
		for i, op := range ops {
			if _, taken := first[op.place]; !taken {
				first[op.place] = i
			}
			kinds, keys = append(kinds, op.kind), append(keys, op.key)
			behind, bodies = append(behind, op.record.Behind), append(bodies, op.record.Body)
		}
		return d.transactOnce(ctx, lock, statement{d.sql.create, []any{kinds, keys, behind, bodies}, func(rows pgx.Rows) error {
			var at place
			var fence int64
			var behind bool
			if err := rows.Scan(&at.kind, &at.key, &fence, &behind); err != nil {
				return err
			}
			i := first[at]
			ops[i].record.Fence, ops[i].record.Behind, errs[i] = backends.Fence(fence), behind, nil
			return nil
		}})
	})
}

func (d *DB) update(ctx context.Context, lock time.Duration, batch []*commitOp) []error {
	return together(ctx, d, batch, func(ctx context.Context, ops []*commitOp, errs []error) error {
		var kinds, keys []string
		var fences []int64
		var behind []bool
		var bodies [][]byte
		for _, op := range ops {
			kinds, keys, fences = append(kinds, op.kind), append(keys, op.key), append(fences, op.fence)
			behind, bodies = append(behind, op.record.Behind), append(bodies, op.record.Body)
		}
		sql, args := d.sql.update, []any{kinds, keys, fences, behind, bodies}
		if len(ops) == 1 {
			sql, args = d.sql.updateOne, []any{kinds[0], keys[0], fences[0], behind[0], bodies[0]}
		}
		return d.transactOnce(ctx, lock, statement{sql, args, func(rows pgx.Rows) error {
			var n, fence int64
			var behind bool
			if err := rows.Scan(&n, &fence, &behind); err != nil {
				return err
			}
			ops[n-1].record.Fence, ops[n-1].record.Behind, errs[n-1] = backends.Fence(fence), behind, nil
			return nil
		}})
	})
}

func (d *DB) settle(ctx context.Context, lock time.Duration, batch []*settleOp) []error {
	return together(ctx, d, batch, func(ctx context.Context, ops []*settleOp, errs []error) error {
		var kinds, keys []string
		var fences []int64
		var shows []bool
		var views [][]byte
		var rowOps []int64
		var ids []string
		var bodies [][]byte
		for i, op := range ops {
			kinds, keys, fences = append(kinds, op.kind), append(keys, op.key), append(fences, op.fence)
			shows, views = append(shows, op.view != nil), append(views, op.view)
			for _, r := range op.rows {
				rowOps, ids, bodies = append(rowOps, int64(i+1)), append(ids, r.ID), append(bodies, r.Body)
			}
		}
		sql, args := d.sql.settle, []any{kinds, keys, fences, shows, views, rowOps, ids, bodies}
		if len(ops) == 1 {
			sql, args = d.sql.settleOne, []any{kinds[0], keys[0], fences[0], shows[0], views[0], ids, bodies}
		}
		return d.transactOnce(ctx, lock, statement{sql, args, func(rows pgx.Rows) error {
			var n int64
			if err := rows.Scan(&n); err != nil {
				return err
			}
			errs[n-1] = nil
			return nil
		}})
	})
}

func (d *DB) put(ctx context.Context, lock time.Duration, batch []*putOp) []error {
	return together(ctx, d, batch, func(ctx context.Context, ops []*putOp, errs []error) error {
		var kinds, keys, ids []string
		var bodies [][]byte
		for _, op := range ops {
			for _, r := range op.rows {
				kinds, keys = append(kinds, op.kind), append(keys, op.key)
				ids, bodies = append(ids, r.ID), append(bodies, r.Body)
			}
		}
		clear(errs) // All succeed, also for rows that the view has already.
		return d.transactOnce(ctx, lock, statement{d.sql.put, []any{kinds, keys, ids, bodies}, nil})
	})
}

// maxStatement bounds the bytes of a statement, and so of a write. PostgreSQL ends the session if a
// message has 1 GB, and the outcome would be unknown. Some query modes of pgx send bodies as text,
// which takes twice their size, and need a buffer of twice that.
const maxStatement = 128 << 20

// sized is a write. size returns the number of bytes that it adds to a statement.
type sized interface{ size() int }

// together runs a batch as one statement, or as several if it is too large, and returns the error
// of each write. statement must set the errors of the writes that are done to nil. The others are
// conflicts.
func together[T sized](ctx context.Context, d *DB, batch []T, statement func(context.Context, []T, []error) error) []error {
	d.stats.operations.Add(uint64(len(batch)))
	return inParts(ctx, batch, statement)
}

// inParts is together without the statistics, which do not count reads.
func inParts[T sized](ctx context.Context, batch []T, statement func(context.Context, []T, []error) error) (errs []error) {
	for len(batch) > 0 {
		n, size := 1, batch[0].size()
		for ; n < len(batch) && size+batch[n].size() <= maxStatement; n++ {
			size += batch[n].size()
		}
		errs = append(errs, apart(ctx, batch[:n], statement)...)
		batch = batch[n:]
	}
	return errs
}

// apart runs ops as one statement. If the server refuses it, nothing was written, and only one of
// ops may be the reason, which halving finds. A lock timeout is left to aroundLocks.
func apart[T any](ctx context.Context, ops []T, statement func(context.Context, []T, []error) error) []error {
	errs := slices.Repeat([]error{&backends.Error{Class: backends.ErrConflict}}, len(ops))
	err := classed(ctx, statement(ctx, ops, errs))
	if err == nil {
		return errs
	}
	forAll := isUnsent(err) || isLockTimeout(err) || errors.Is(err, ErrStandby) || isState(err, "25006")
	if len(ops) == 1 || !errors.Is(err, backends.ErrRefused) || forAll {
		return slices.Repeat([]error{err}, len(ops))
	}
	return share.Halves(ops, func(half []T) []error { return apart(ctx, half, statement) })
}

// statement is one of a transaction, and what to do with each row that it returns, if anything.
type statement struct {
	sql  string
	args []any
	each func(pgx.Rows) error
}

const begin, commit = "BEGIN ISOLATION LEVEL READ COMMITTED", "COMMIT"

// transactOnce runs statements in a transaction, in one round trip, with this lock timeout. It sets the
// isolation level, because with a stricter default a conflict of one write would fail the whole statement.
func (d *DB) transactOnce(ctx context.Context, lock time.Duration, statements ...statement) error {
	all := slices.Concat([]statement{{sql: begin}, pinWithin(lock)}, statements, []statement{{sql: commit}})
	return d.connected(ctx, func(conn *pgx.Conn) error { return send(ctx, conn, all...) })
}

// transact is transactOnce for a write without a group. It is repeated while a lock is in its way.
func (d *DB) transact(ctx context.Context, statements ...statement) error {
	briefly, first := func() error { return d.transactOnce(ctx, briefLock, statements...) }, true
	return d.despiteLocks(ctx, func() error { return d.transactOnce(ctx, asSession, statements...) }, func() error {
		if first {
			first = false
			return briefly()
		}
		return d.locks.tries.Run(ctx, share.Current, silence, briefly)
	})
}

// connected gives f a connection for a transaction.
func (d *DB) connected(ctx context.Context, f func(*pgx.Conn) error) error {
	d.stats.transactions.Add(1)
	return d.session(ctx, f)
}

// session is connected without the statistics.
func (d *DB) session(ctx context.Context, f func(*pgx.Conn) error) error {
	// The server cannot say whether the connection is dead if a pooler hides the session, nor in the simple
	// protocol, where the session is idle until the last byte of a large write has arrived.
	var patience time.Duration
	if d.conns.pooled || d.queryMode == pgx.QueryExecModeSimpleProtocol {
		patience = d.config.Timeout
	}
	return d.conns.use(ctx, patience, new(atomic.Bool), func(conn *pgx.Conn) error {
		err := f(conn)
		// The transaction must not be open when the pool gives the connection to another call. If the
		// ROLLBACK fails, the pool closes the connection.
		if err != nil && !conn.IsClosed() && conn.PgConn().TxStatus() != 'I' {
			conn.Exec(ctx, "ROLLBACK")
		}
		return err
	})
}

// send runs statements in one round trip. If the last is a COMMIT and the server got that far, the
// outcome is unknown whatever the error says: a cancellation can be reported after the commit.
func send(ctx context.Context, conn *pgx.Conn, statements ...statement) error {
	_, err := sendCounting(ctx, conn, statements)
	return err
}

// sendCounting is send, and also returns the number of statements that have completed.
func sendCounting(ctx context.Context, conn *pgx.Conn, statements []statement) (int, error) {
	batch, completed := &pgx.Batch{}, 0
	for _, s := range statements {
		batch.Queue(s.sql, s.args...).Query(func(rows pgx.Rows) error {
			for s.each != nil && rows.Next() {
				if err := s.each(rows); err != nil {
					return err
				}
			}
			if rows.Close(); rows.Err() == nil {
				completed++
			}
			return rows.Err()
		})
	}
	err := conn.SendBatch(ctx, batch).Close()
	if last := len(statements) - 1; err != nil && statements[last].sql == commit && completed >= last {
		return completed, &backends.Error{Class: backends.ErrUnknown, Err: redact(err)}
	}
	return completed, err
}

// notSentError is an error that came before anything was sent.
type notSentError struct{ err error }

func (e *notSentError) Error() string { return "no connection: " + e.err.Error() }
func (e *notSentError) Unwrap() error { return e.err }

func isUnsent(err error) bool {
	_, unsent := errors.AsType[*notSentError](err)
	return unsent
}
