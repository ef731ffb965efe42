package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable/group"
	"github.com/goferry/goferry/failure"
)

var (
	// ErrClosed is the cause of an operation that is refused because its DB is closed. It is
	// permanent.
	ErrClosed = failure.New("postgres: closed")
	// ErrStandby is the cause of a read that is refused because a standby replied to it, whose data
	// may be old.
	ErrStandby = errors.New("postgres: a standby replied")
)

// These errors reject a write before it is sent. The server would reject the whole statement or end the session, and
// the other writes that share the statement would have to run again.
var (
	errText = fmt.Errorf("%w: a key or ID is not UTF-8 without NUL", backends.ErrInvalid)
	errName = fmt.Errorf("%w: a key and the ID of a row have more than %d bytes", backends.ErrTooLarge, maxName)
	errSize = fmt.Errorf("%w: a write has more than %d MiB", backends.ErrTooLarge, maxStatement>>20)
)

// notSentError is an error that came before anything was sent.
type notSentError struct{ err error }

func (e *notSentError) Error() string { return "no connection: " + e.err.Error() }
func (e *notSentError) Unwrap() error { return e.err }

func isUnsent(err error) bool {
	_, unsent := errors.AsType[*notSentError](err)
	return unsent
}

// classify returns err as a *backends.Error, unless it is nil or already has a class. The class is ErrRefused if the
// server rejected the statement or nothing was sent. After all other errors, and once ctx has ended, it is ErrUnknown.
func classify(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	if _, classified := errors.AsType[*backends.Error](err); classified {
		return err
	}

	if errors.Is(err, group.ErrClosed) {
		err = ErrClosed
	}
	if ctx.Err() != nil || !isRefusal(err) {
		return &backends.Error{Class: backends.ErrUnknown, Err: redact(err)}
	}
	return &backends.Error{Class: backends.ErrRefused, Err: storeCause(err)}
}

// isRefusal reports whether err proves that nothing was written.
func isRefusal(err error) bool {
	if failure.IsPermanent(err) || errors.Is(err, ErrStandby) || isUnsent(err) || pgconn.SafeToRetry(err) {
		return true
	}

	pgErr, ok := errors.AsType[*pgconn.PgError](err)
	return ok && isDefinite(pgErr)
}

// isDefinite reports whether pgErr proves that the server has undone the statement. An error that ends the session does
// not, because the session may have ended after the COMMIT.
func isDefinite(pgErr *pgconn.PgError) bool {
	severity := cmp.Or(pgErr.SeverityUnlocalized, pgErr.Severity)
	if severity == "FATAL" || severity == "PANIC" {
		return false
	}
	if strings.HasPrefix(pgErr.Code, "08") { // Connection exceptions.
		return false
	}

	switch pgErr.Code {
	case "40003", // Statement completion unknown, from CockroachDB.
		"57P01", "57P02", "57P03": // Shutdown and crash.
		return false
	}
	return true
}

// storeCause returns the cause of a rejected statement, without the values that err quotes. The cause is permanent if
// the server will never take such data, or so much of it.
func storeCause(err error) error {
	pgErr, ok := errors.AsType[*pgconn.PgError](err)
	if !ok || isOutage(pgErr) {
		return redact(err)
	}

	switch {
	case hasSQLClass(pgErr, "22", "23"): // Data exceptions, and constraints.
		return fmt.Errorf("%w: %w", backends.ErrInvalid, redact(err))
	case hasSQLClass(pgErr, "54"): // Program limits.
		return fmt.Errorf("%w: %w", backends.ErrTooLarge, redact(err))
	}
	return redact(err)
}

// isOutage reports whether pgErr would hit every write, although it has the class of bad data.
func isOutage(pgErr *pgconn.PgError) bool {
	return pgErr.Code == "2200H" || // A sequence is exhausted.
		pgErr.Routine == "GetNewTransactionId" || pgErr.Routine == "GetNewMultiXactId" || // Wraparound protection.
		pgErr.File == "guc.c" // A SET with a wrong value, such as a role that does not exist.
}

// viewCause returns the cause of a view's failure, without the values that err quotes. It treats more errors as
// permanent than storeCause does, because the tables of a view have more ways to reject a row.
func viewCause(err error) error {
	text := err.Error()
	if strings.Contains(text, "cannot find encode plan") {
		return storeCause(err) // The Go type is wrong for every row, so this is no reason to skip an entry.
	}

	pgErr, fromServer := errors.AsType[*pgconn.PgError](err)
	if encodeFailure.MatchString(text) || (fromServer && rejectsRow(pgErr)) {
		return fmt.Errorf("%w: %w", backends.ErrInvalid, redact(err))
	}

	statementTimeout := fromServer && pgErr.Code == "57014" && pgErr.Routine == "ProcessInterrupts"
	if statementTimeout { // Report it as an expired deadline: an attempt with fewer rows may finish in time.
		return fmt.Errorf("%w: %w", context.DeadlineExceeded, redact(err))
	}
	return storeCause(err)
}

// rejectsRow reports whether pgErr is about one row of a view, although its class is not that of bad data.
func rejectsRow(pgErr *pgconn.PgError) bool {
	switch {
	case isRaised(pgErr): // A trigger reports an outage by choosing one of these classes.
		return !hasSQLClass(pgErr, "08", "25", "28", "40", "42", "53", "55", "57", "58", "XX")
	case pgErr.Code == "08P01": // A NUL in a value, which ends the statement in the simple protocol.
		return pgErr.Routine == "pq_getmsgend"
	case pgErr.Code == "42501": // A row security policy, as opposed to a missing privilege.
		return pgErr.Routine == "ExecWithCheckOptions"
	case pgErr.Code == "42601": // A malformed text search value, as opposed to a malformed statement.
		return pgErr.File == "tsquery.c" || pgErr.File == "tsvector_parser.c"
	}

	// CASE not found, cardinality, triggered data change, WITH CHECK OPTION, and PL/pgSQL.
	return hasSQLClass(pgErr, "20", "21", "27", "44", "P0")
}

// isRaised reports whether the error comes from a RAISE, whose author chose its code and message.
func isRaised(pgErr *pgconn.PgError) bool { return pgErr.Routine == "exec_stmt_raise" }

// hasSQLClass reports whether the SQLSTATE of pgErr begins with one of prefixes.
func hasSQLClass(pgErr *pgconn.PgError, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(pgErr.Code, prefix) })
}

// hasSQLState reports whether err is the server's error with this SQLSTATE.
func hasSQLState(err error, code string) bool {
	pgErr, ok := errors.AsType[*pgconn.PgError](err)
	return ok && pgErr.Code == code
}

func isLockTimeout(err error) bool { return hasSQLState(err, "55P03") }

func isDeadlock(err error) bool { return hasSQLState(err, "40P01") }

// isReadOnly reports whether err comes from a standby, or from another session that cannot write.
func isReadOnly(err error) bool { return errors.Is(err, ErrStandby) || hasSQLState(err, "25006") }
