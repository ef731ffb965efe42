package owntable

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/projected"
)

const requestTimeout = 10 * time.Second

// sessionSettings are sent when a connection opens. A pooler such as PgBouncer may refuse them.
var sessionSettings = map[string]string{
	// A statement is planned once, and uses its index even if the table was small at that time.
	"plan_cache_mode":   "force_generic_plan",
	"enable_seqscan":    "off",
	"enable_bitmapscan": "off",
	"jit":               "off", // A scan that cannot be avoided would now look costly enough for it.

	"default_transaction_isolation": "read committed",
	"lock_timeout":                  "250ms",   // A locked account must not keep a connection from the others.
	"client_min_messages":           "warning", // See noteCancelledWait.
}

// newPool returns a pool that connects only to a primary, because a standby may lack a record or a line.
func newPool(ctx context.Context, config *pgxpool.Config) (*pgxpool.Pool, error) {
	config = config.Copy()
	maps.Copy(config.ConnConfig.RuntimeParams, sessionSettings)
	config.ConnConfig.ValidateConnect = pgconn.ValidateConnectTargetSessionAttrsReadWrite
	config.ConnConfig.OnNotice = noteCancelledWait

	return pgxpool.NewWithConfig(ctx, config)
}

// cancelledWait is a key in the custom data of a connection.
const cancelledWait = "owntable.cancelledWait"

var errCancelledWait = errors.New("the wait for the synchronous standby was cancelled")

// noteCancelledWait marks a connection whose commit has stopped waiting for the standby. The server then reports
// success, and only this warning says that a failover may lose the commit.
func noteCancelledWait(conn *pgconn.PgConn, notice *pgconn.Notice) {
	if notice.Routine == "SyncRepWaitForLSN" {
		conn.CustomData()[cancelledWait] = true
	}
}

// query runs one statement as a transaction. It scans each row into targets, and then calls onRow unless that is nil.
// What it has scanned counts only if it returns no error.
func (t *Table) query(ctx context.Context, sql string, args, targets []any, onRow func()) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	conn, err := t.pool.Acquire(ctx)
	if err != nil {
		return err
	}
	defer conn.Release()

	err = runPrepared(ctx, conn.Conn(), sql, args, targets, onRow)
	if !mayHaveStaleTypes(err) {
		return classify(err)
	}

	if err := conn.Conn().Deallocate(ctx, sql); err != nil {
		return classify(err)
	}
	return classify(runPrepared(ctx, conn.Conn(), sql, args, targets, onRow))
}

// runPrepared is one attempt of query.
func runPrepared(ctx context.Context, conn *pgx.Conn, sql string, args, targets []any, onRow func()) error {
	// This is sent once per connection. The cache of pgx would prepare the statement again after each of its errors.
	if _, err := conn.Prepare(ctx, sql, sql); err != nil {
		return err
	}

	notes := conn.PgConn().CustomData()
	delete(notes, cancelledWait)

	rows, _ := conn.Query(ctx, sql, args...) // ForEachRow returns the error.
	_, err := pgx.ForEachRow(rows, targets, func() error {
		if onRow != nil {
			onRow()
		}
		return nil
	})
	if notes[cancelledWait] != nil {
		return errCancelledWait
	}
	return err
}

// mayHaveStaleTypes reports whether a statement has written nothing, and may succeed once it is prepared again. It keeps
// the types of its parameters and results when a migration changes a column or a function.
//
// An old type that only rounds causes no error. So restart after widening a function's real or date parameter.
func mayHaveStaleTypes(err error) bool {
	pgErr, ok := errors.AsType[*pgconn.PgError](err)
	if !ok {
		return isEncodingError(err)
	}

	resultChanged := pgErr.Code == "0A000"
	noMatchingFunction := pgErr.Code == "42883" // Or operator.
	badValue := strings.HasPrefix(pgErr.Code, "22")
	return pgErr.SeverityUnlocalized == "ERROR" && (resultChanged || noMatchingFunction || badValue)
}

// classify marks the errors after which the server has rolled back, and removes the values that its messages may quote.
func classify(err error) error {
	pgErr, ok := errors.AsType[*pgconn.PgError](err)
	if !ok {
		return classifyClientError(err)
	}

	redacted := errors.New(projected.Redact(pgErr.Error()))

	switch {
	case pgErr.SeverityUnlocalized != "ERROR", strings.HasPrefix(pgErr.Code, "08"):
		return redacted // The session has ended, perhaps after its commit.
	case strings.HasPrefix(pgErr.Code, "22"), strings.HasPrefix(pgErr.Code, "23"), pgErr.Code == "P0001":
		return fmt.Errorf("%w: %w", backends.ErrInvalid, redacted) // A bad value, a constraint, or the RAISE of a trigger.
	}
	return fmt.Errorf("%w: %w", backends.ErrRefused, redacted)
}

// classifyClientError is classify for the errors of pgx itself, which quote the values that it cannot convert.
func classifyClientError(err error) error {
	if errors.As(err, new(pgx.ScanArgError)) {
		return errors.New(projected.Redact(err.Error()))
	}
	if !isEncodingError(err) {
		return err
	}

	redacted := projected.Redact(err.Error())

	// This fails for every value, so the program is at fault and not an input.
	if strings.HasSuffix(err.Error(), "cannot find encode plan") {
		return fmt.Errorf("%w: %s: its Go type does not match the parameter", backends.ErrRefused, redacted)
	}
	return fmt.Errorf("%w: %s", backends.ErrInvalid, redacted)
}

// isEncodingError reports whether pgx has rejected an argument before sending the statement. That error has no type.
func isEncodingError(err error) bool {
	return err != nil && strings.HasPrefix(err.Error(), "failed to encode args")
}
