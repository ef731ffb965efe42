package postgres

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
)

// beginRead precedes every read. It returns whether the server is a standby and its [serverRun], and it
// applies pinPlans.
var beginRead = "SELECT pg_is_in_recovery(), CASE WHEN " + synchronous + " THEN " + currentRun + " ELSE 0 END, ARRAY[" + pinPlans + "]"

// query runs a read in one round trip, and returns the run of the server that has answered it. If the connection
// turns out to be dead before the reply has begun, query repeats the read on another.
func (d *DB) query(ctx context.Context, read statement) (serverRun, error) {
	return d.queryBy(ctx, func(conn *pgx.Conn, serverState statement) error { return send(ctx, conn, serverState, read) })
}

// queryBy implements query. sendRead must send serverState, and then the read.
func (d *DB) queryBy(ctx context.Context, sendRead func(conn *pgx.Conn, serverState statement) error) (run serverRun, err error) {
	var standby bool
	var answered atomic.Bool
	// The server sends this row with the first bytes of the reply, however large that is.
	serverState := statement{sql: beginRead, each: func(rows pgx.Rows) error {
		answered.Store(true)
		return rows.Scan(&standby, (*int64)(&run), nil)
	}}

	deadAfter := askServer
	if d.conns.pooled { // The server cannot say which session is ours.
		deadAfter = silenceLimit
	}

	for {
		err = d.conns.use(ctx, deadAfter, &answered, func(conn *pgx.Conn) error {
			err := sendRead(conn, serverState)
			if standby {
				return ErrStandby
			}
			return err
		})
		if !errors.Is(err, errDeadConn) || answered.Load() {
			return run, err
		}

		deadAfter *= 4 // Behind a pooler, the read may merely have been slow. askServer is zero, and stays so.
	}
}

// recordRead is the read of a record and, once it is done, the result.
type recordRead struct {
	storeKey
	ids      []string // The IDs whose rows the read looks for.
	rowsOnly bool     // The read may omit the record.

	record durable.StoredRecord
	rows   []durable.StoredRow
	run    serverRun
}

func (op *recordRead) size() int { return lookupSize(op.key, op.ids) }

// readRecords runs a batch of the group recordReads. A record that does not exist is left zero.
func (t *rowTable) readRecords(ctx context.Context, batch []*recordRead) []error {
	return runInParts(ctx, batch, func(ctx context.Context, ops []*recordRead, errs []error) error {
		for _, op := range ops {
			op.rows = nil // A failed attempt may have left a partial result.
		}

		run, err := t.access.query(ctx, t.recordsRead(ops))

		for _, op := range ops {
			op.run = run
		}
		clear(errs) // A read cannot conflict.
		return err
	})
}

// recordsRead returns the statement that reads the records and rows of ops into their fields.
func (t *rowTable) recordsRead(ops []*recordRead) statement {
	sql, args := t.recordsStatement(ops)
	return statement{sql, args, func(rows pgx.Rows) error {
		var n int
		var r durable.StoredRecord
		if err := rows.Scan(&n, &r.Fence, &r.Behind, &r.Refusal, &r.Body, &r.Contended); err != nil {
			return err
		}
		if r.Fence == 0 {
			ops[n-1].rows = append(ops[n-1].rows, durable.StoredRow{ID: r.Refusal, Body: r.Body})
			return nil
		}

		// A parked record is one whose projection is no longer retried. The table stores it with a refusal (the
		// view's error), but with behind set to false.
		r.Parked = !r.Behind && r.Refusal != ""
		r.Behind = r.Behind || r.Parked
		ops[n-1].record = r
		return nil
	}}
}

// logRead is the read of a log and, once it is done, the result.
type logRead struct {
	storeKey
	ids       []string // The IDs whose entries the read looks for.
	stateless bool     // The read omits the log's state.

	log durable.StoredLog
	run serverRun
}

func (op *logRead) size() int { return lookupSize(op.key, op.ids) }

func lookupSize(key string, ids []string) int {
	size := len(key)
	for _, id := range ids {
		size += len(id)
	}
	return size
}

// readLogs runs a batch of the group logReads.
func (d *DB) readLogs(ctx context.Context, batch []*logRead) []error {
	return runInParts(ctx, batch, func(ctx context.Context, ops []*logRead, errs []error) error {
		run, err := d.query(ctx, d.logsStatement(ops))

		for _, op := range ops {
			op.run = run
		}
		clear(errs) // A read cannot conflict.
		return err
	})
}

// Each row of the statements log and logOne holds one part of a log. Its second column says which.
const (
	logPart   = 0 // The log's own row.
	markPart  = 1 // A checkpoint.
	entryPart = 2 // An entry that has one of the requested IDs.
)

// logsStatement returns the statement that reads the logs of ops into their field log.
func (d *DB) logsStatement(ops []*logRead) statement {
	kinds, keys := kindsAndKeys(ops)
	stateless := make([]bool, len(ops))

	// The IDs of all operations are concatenated. starts and ends are inclusive, and count from 1 as SQL does.
	ids := make([]string, 0, len(ops))
	starts := make([]int32, len(ops))
	ends := make([]int32, len(ops))

	for i, op := range ops {
		op.log = durable.StoredLog{} // A failed attempt may have left a partial result.
		stateless[i] = op.stateless

		starts[i] = int32(len(ids) + 1)
		ids = append(ids, op.ids...)
		ends[i] = int32(len(ids))
	}

	sql := d.sql.log
	args := []any{kinds, keys, starts, ends, ids, stateless, distinct(kinds)}
	if len(ops) == 1 && len(ids) == 1 && !stateless[0] {
		sql = d.sql.logOne
		args = []any{kinds[0], keys[0], ids[0]}
	}
	return statement{sql, args, scanLogParts(ops)}
}

// scanLogParts returns a function that adds a row of the statement log or logOne to the log of its operation. The
// meaning of the columns depends on the part.
func scanLogParts(ops []*logRead) func(pgx.Rows) error {
	var marks markCollector
	var (
		n, part, fence, first, pos, skipped int64
		flag                                bool
		name                                pgtype.DriverBytes
		stall                               string
		body                                []byte
	)
	columns := []any{&n, &part, &fence, &first, &pos, &skipped, &flag, &name, &stall, &body}

	return func(rows pgx.Rows) error {
		if err := rows.Scan(columns...); err != nil {
			return err
		}

		log := &ops[n-1].log
		switch part {
		case logPart:
			log.Fence = backends.Fence(fence)
			log.First = first
			log.Len = pos
			log.State = body
			log.Contended = flag
		case markPart:
			log.Marks = marks.add(log.Marks, name, backends.Mark{
				Shown: pos, First: first, Left: int(skipped), Behind: flag, Fence: backends.Fence(fence), Stall: stall,
			})
		case entryPart:
			log.Found = append(log.Found, durable.StoredEntry{Pos: pos, ID: string(name), Body: body, Trimmed: flag})
		}
		return nil
	}
}

// pageRead is the read of a page of entries and, once it is done, the result.
type pageRead struct {
	storeKey
	from, to int64 // The range of offsets, which excludes to.

	entries []durable.StoredEntry
}

func (op *pageRead) size() int { return len(op.key) }

// readPages runs a batch of the group pageReads.
func (d *DB) readPages(ctx context.Context, batch []*pageRead) []error {
	return d.readPagesWith(ctx, d.sql.entries, batch)
}

// readPrefixPages runs a batch of the group prefixReads.
func (d *DB) readPrefixPages(ctx context.Context, batch []*pageRead) []error {
	return d.readPagesWith(ctx, d.sql.prefixes, batch)
}

// readIDPages runs a batch of the group idReads.
func (d *DB) readIDPages(ctx context.Context, batch []*pageRead) []error {
	return d.readPagesWith(ctx, d.sql.identities, batch)
}

// readPagesWith reads pages with sql, which is the statement entries, prefixes or identities.
func (d *DB) readPagesWith(ctx context.Context, sql string, batch []*pageRead) []error {
	return runInParts(ctx, batch, func(ctx context.Context, ops []*pageRead, errs []error) error {
		kinds, keys := kindsAndKeys(ops)
		var from, to []int64
		for _, op := range ops {
			op.entries = nil // A failed attempt may have left a partial result.
			from = append(from, op.from)
			to = append(to, op.to)
		}

		clear(errs) // A read cannot conflict.
		_, err := d.query(ctx, statement{sql, []any{kinds, keys, from, to, pageSize}, func(rows pgx.Rows) error {
			var n int64
			var entry durable.StoredEntry
			if err := rows.Scan(&n, &entry.Pos, &entry.ID, &entry.Body, &entry.Trimmed); err != nil {
				return err
			}
			ops[n-1].entries = append(ops[n-1].entries, entry)
			return nil
		}})
		return err
	})
}
