package adopt

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/goferry/goferry/schedule"
)

// adoptedSQL needs its second line only until replace_check.sql has run, on a table that has a CHECK instead of the trigger.
const adoptedSQL = `
SELECT EXISTS (SELECT FROM pg_trigger WHERE tgrelid = 'entry'::regclass AND tgname = 'outbox_only')
	OR EXISTS (SELECT FROM pg_constraint WHERE conrelid = 'entry'::regclass AND conname = 'outbox_only')`

// retryUntilSwitched is the outbox's default schedule, except that it does not retry the trigger's refusal, which is transient.
// Otherwise the postings that are in flight during leave.sql would use up their deadlines before they reach the old code.
var retryUntilSwitched = schedule.Exponential(10 * time.Millisecond).Capped(200 * time.Millisecond).Jittered().
	And(schedule.Recurs(10)).Until(hasSwitched)

// Book books p with the code that the table's trigger allows. Once you no longer need the way back, call
// [Bank.BookWithOutbox] instead.
//
// It asks the database each time. A process that remembered the answer would go on rejecting postings on its old states
// after leave.sql, because a rejection writes nothing and so meets no trigger.
func (b *Bank) Book(ctx context.Context, p Posting) (balance int64, err error) {
	for {
		var adopted bool
		err = b.pool.QueryRow(ctx, adoptedSQL).Scan(&adopted)
		if err != nil {
			return 0, err
		}

		if adopted {
			balance, err = b.BookWithOutbox(ctx, p)
		} else {
			balance, err = b.BookWithSQL(ctx, p)
		}
		if !hasSwitched(err) {
			return balance, err
		}
	}
}

// hasSwitched reports whether err says that only the other code may write now.
func hasSwitched(err error) bool {
	refusal, ok := errors.AsType[*pgconn.PgError](err)
	return ok && (refusal.ConstraintName == "outbox_only" || refusal.ConstraintName == "old_code_only")
}
