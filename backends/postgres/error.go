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

// Causes of writes that are refused without being sent, because the server would refuse their
// statement or end the session, and the other writes in the statement would have to run again.
var (
	errText = fmt.Errorf("%w: a key or ID is not UTF-8 without NUL", backends.ErrInvalid)
	errName = fmt.Errorf("%w: a key and the ID of a row have more than %d bytes", backends.ErrTooLarge, maxName)
	errSize = fmt.Errorf("%w: a write has more than %d MiB", backends.ErrTooLarge, maxStatement>>20)
)

// classed returns err with its class. It is ErrRefused if the server refused the statement, or if
// nothing was sent. After all other errors the outcome is unknown.
func classed(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	if _, done := errors.AsType[*backends.Error](err); done {
		return err
	}
	if errors.Is(err, group.ErrClosed) {
		err = ErrClosed
	}
	if ctx.Err() != nil || !isRefusal(err) {
		return &backends.Error{Class: backends.ErrUnknown, Err: redact(err)}
	}
	return &backends.Error{Class: backends.ErrRefused, Err: cause(err)}
}

func isRefusal(err error) bool {
	if failure.IsPermanent(err) || errors.Is(err, ErrStandby) || isUnsent(err) || pgconn.SafeToRetry(err) {
		return true
	}
	said, ok := errors.AsType[*pgconn.PgError](err)
	return ok && isDefinite(said)
}

// isDefinite reports whether the server has undone the statement. If it has ended the session, that
// may have been after the COMMIT.
func isDefinite(said *pgconn.PgError) bool {
	switch severity := cmp.Or(said.SeverityUnlocalized, said.Severity); {
	case severity == "FATAL", severity == "PANIC":
		return false
	case strings.HasPrefix(said.Code, "08"): // Connections.
		return false
	}
	switch said.Code {
	case "40003", // Statement completion unknown, from CockroachDB.
		"57P01", "57P02", "57P03": // Shutdown and crash.
		return false
	}
	return true
}

// cause returns err with a permanent cause if the server will never take such data, or so much of
// it.
func cause(err error) error {
	said, ok := errors.AsType[*pgconn.PgError](err)
	switch {
	case !ok || isOutage(said):
	case hasCode(said, "22", "23"): // Data exceptions, and constraints.
		return fmt.Errorf("%w: %w", backends.ErrInvalid, redact(err))
	case hasCode(said, "54"): // Program limits.
		return fmt.Errorf("%w: %w", backends.ErrTooLarge, redact(err))
	}
	return redact(err)
}

// isOutage reports the errors that have the class of bad data, but would hit every write.
func isOutage(said *pgconn.PgError) bool {
	return said.Code == "2200H" || // A sequence is exhausted.
		said.Routine == "GetNewTransactionId" || said.Routine == "GetNewMultiXactId" || // Wraparound protection.
		said.File == "guc.c" // A SET with a wrong value, such as a role that does not exist.
}

// viewCause is cause for the error of a view function, whose tables have more ways to reject a row.
func viewCause(err error) error {
	said, ok := errors.AsType[*pgconn.PgError](err)
	switch text := err.Error(); {
	case strings.Contains(text, "cannot find encode plan"): // The Go type is wrong, for every row.
	case encodeFailure.MatchString(text), ok && rejectsRow(said):
		return fmt.Errorf("%w: %w", backends.ErrInvalid, redact(err))
	case ok && said.Code == "57014" && said.Routine == "ProcessInterrupts": // statement_timeout: fewer rows may fit.
		return fmt.Errorf("%w: %w", context.DeadlineExceeded, redact(err))
	}
	return cause(err)
}

func rejectsRow(said *pgconn.PgError) bool {
	switch {
	case isRaised(said): // A trigger reports an outage by choosing one of these classes.
		return !hasCode(said, "08", "25", "28", "40", "42", "53", "55", "57", "58", "XX")
	case said.Code == "08P01": // A NUL in a value, which ends the statement in the simple protocol.
		return said.Routine == "pq_getmsgend"
	case said.Code == "42501": // A row security policy, as opposed to a missing privilege.
		return said.Routine == "ExecWithCheckOptions"
	case said.Code == "42601": // A malformed text search value, as opposed to a malformed statement.
		return said.File == "tsquery.c" || said.File == "tsvector_parser.c"
	}
	// CASE not found, cardinality, triggered data change, WITH CHECK OPTION, and PL/pgSQL.
	return hasCode(said, "20", "21", "27", "44", "P0")
}

// isRaised reports whether the error comes from a RAISE, whose author chose its code and message.
func isRaised(said *pgconn.PgError) bool { return said.Routine == "exec_stmt_raise" }

func hasCode(said *pgconn.PgError, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(said.Code, prefix) })
}

func isState(err error, code string) bool {
	said, ok := errors.AsType[*pgconn.PgError](err)
	return ok && said.Code == code
}

func isLockTimeout(err error) bool { return isState(err, "55P03") }
