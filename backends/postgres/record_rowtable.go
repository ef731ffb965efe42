package postgres

import (
	"context"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/goferry/goferry/internal/stable/share"
)

// rowTable is where the rows of records are: in the bundled table view_row, or in a [userTable]. It has the statements that
// name that table, and the groups that share them. The records and everything else are the DB's.
type rowTable struct {
	db     *DB
	sql    rowTableQueries
	access rowAccess

	recordReads *share.Group[*recordRead]
	settles     *writeGroup[*settleOp]
	puts        *writeGroup[*putOp]
	rounds      rounds
}

// rowAccess sends the statements of a [rowTable], and decides how they wait for locks. The DB itself does so for view_row.
type rowAccess interface {
	query(ctx context.Context, read statement) (serverRun, error)
	transactOnce(ctx context.Context, lockTimeout time.Duration, statements ...statement) error

	// submitThrough hands op to a group, and waits for its result.
	submitThrough(ctx context.Context, op *throughOp) error
	// beginRound makes the first round trip of a round, after which the transaction has a brief lock timeout.
	beginRound(ctx context.Context, conn *pgx.Conn, serverState, lock, read statement) error
	// commitRound makes the second.
	commitRound(ctx context.Context, conn *pgx.Conn, writes []statement) error
}

// newRowTable starts the workers of its groups.
func newRowTable(d *DB, clauses rowClauses, access rowAccess) *rowTable {
	t := &rowTable{db: d, sql: newRowTableQueries(clauses.placeholders(d.config.Schema)), access: access}

	t.recordReads = share.New(groupConfig(d, t.readRecords))
	t.settles = newWriteGroup(d, t.settle)
	t.puts = newWriteGroup(d, t.put)
	t.startRounds()
	return t
}

func (t *rowTable) close() {
	closeAll(t.recordReads.Close, t.settles.close, t.puts.close, t.rounds.sideBySide.Close, t.rounds.trying.Close, t.rounds.waiting.Close)
}

// closeAll closes groups at the same time, so that none goes on with its queue while another waits for a running call.
func closeAll(closers ...func()) {
	var closing sync.WaitGroup
	for _, closeGroup := range closers {
		closing.Go(closeGroup)
	}
	closing.Wait()
}
