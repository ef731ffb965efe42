// Package pgerr interprets the errors of PostgreSQL and pgx, for package postgres.
//
// [Classify] decides whether an error proves that nothing was written, and whether a retry can succeed. [Redact] removes
// the row values that an error quotes, so that its text can be logged and stored. The predicates recognize single
// conditions, such as a lock timeout.
package pgerr

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable/group"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/base/redact"
)

var (
	// ErrClosed is postgres.ErrClosed: the DB is closed.
	ErrClosed = failure.New("postgres: closed")
	// ErrStandby is postgres.ErrStandby: a standby has replied to a read.
	ErrStandby = errors.New("postgres: a standby replied")
)

// NotSent marks err as one that came before anything was sent.
func NotSent(err error) error { return &notSentError{err} }

// notSentError is an error that came before anything was sent.
type notSentError struct{ err error }

func (e *notSentError) Error() string { return "no connection: " + e.err.Error() }
func (e *notSentError) Unwrap() error { return e.err }

// IsUnsent reports whether [NotSent] has marked err.
func IsUnsent(err error) bool {
	_, unsent := errors.AsType[*notSentError](err)
	return unsent
}

// Classify returns err as a *backends.Error, unless it is nil or already has a class. The class is ErrRefused if the
// server rejected the statement or nothing was sent. After all other errors, and once ctx has ended, it is ErrUnknown.
func Classify(ctx context.Context, err error) error {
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
		return &backends.Error{Class: backends.ErrUnknown, Err: Redact(err)}
	}
	return &backends.Error{Class: backends.ErrRefused, Err: storeCause(err)}
}

// isRefusal reports whether err proves that nothing was written.
func isRefusal(err error) bool {
	if failure.IsPermanent(err) || errors.Is(err, ErrStandby) || IsUnsent(err) || pgconn.SafeToRetry(err) {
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
	if !ok || IsOutage(pgErr) {
		return Redact(err)
	}

	switch {
	case HasClass(pgErr, "22", "23"): // Data exceptions, and constraints.
		return fmt.Errorf("%w: %w", backends.ErrInvalid, Redact(err))
	case HasClass(pgErr, "54"): // Program limits.
		return fmt.Errorf("%w: %w", backends.ErrTooLarge, Redact(err))
	}
	return Redact(err)
}

// IsOutage reports whether pgErr would hit every write, although it has the class of bad data.
func IsOutage(pgErr *pgconn.PgError) bool {
	return pgErr.Code == "2200H" || // A sequence is exhausted.
		pgErr.Routine == "GetNewTransactionId" || pgErr.Routine == "GetNewMultiXactId" || // Wraparound protection.
		pgErr.File == "guc.c" // A SET with a wrong value, such as a role that does not exist.
}

// ViewCause returns the cause of a view's failure, without the values that err quotes. It treats more errors as
// permanent than storeCause does, because the tables of a view have more ways to reject a row.
func ViewCause(err error) error {
	text := err.Error()
	if strings.Contains(text, "cannot find encode plan") {
		return storeCause(err) // The Go type is wrong for every row, so this is no reason to skip an entry.
	}

	pgErr, fromServer := errors.AsType[*pgconn.PgError](err)
	_, unencodable := redact.Encoding(text)
	if unencodable || (fromServer && RejectsRow(pgErr)) {
		return fmt.Errorf("%w: %w", backends.ErrInvalid, Redact(err))
	}

	statementTimeout := fromServer && pgErr.Code == "57014" && pgErr.Routine == "ProcessInterrupts"
	if statementTimeout { // Report it as an expired deadline: an attempt with fewer rows may finish in time.
		return fmt.Errorf("%w: %w", context.DeadlineExceeded, Redact(err))
	}
	return storeCause(err)
}

// RejectsRow reports whether pgErr is about one row of a view, although its class is not that of bad data.
func RejectsRow(pgErr *pgconn.PgError) bool {
	switch {
	case IsRaised(pgErr): // A trigger reports an outage by choosing one of these classes.
		return !HasClass(pgErr, "08", "25", "28", "40", "42", "53", "55", "57", "58", "XX")
	case pgErr.Code == "08P01": // A NUL in a value, which ends the statement in the simple protocol.
		return pgErr.Routine == "pq_getmsgend"
	case pgErr.Code == "42501": // A row security policy, as opposed to a missing privilege.
		return pgErr.Routine == "ExecWithCheckOptions"
	case pgErr.Code == "42601": // A malformed text search value, as opposed to a malformed statement.
		return pgErr.File == "tsquery.c" || pgErr.File == "tsvector_parser.c"
	}

	// CASE not found, cardinality, triggered data change, WITH CHECK OPTION, and PL/pgSQL.
	return HasClass(pgErr, "20", "21", "27", "44", "P0")
}

// loggedParameters matches the end of a context under log_parameter_max_length_on_error, such as
// "unnamed portal with parameters: $1 = 'a'". The words are translated, and French adds quotation marks.
var loggedParameters = regexp.MustCompile(`(?s)(?:^|\n)[^\n]*[:：][«\pZ]*\$1 = (?:'|NULL).*`)

// Context returns where the server was when it failed, such as in a function or at a row. Use it in place of pgErr.Where, to
// which a server that logs parameters adds those of the statement.
func Context(pgErr *pgconn.PgError) string {
	return loggedParameters.ReplaceAllString(pgErr.Where, "")
}

// IsRaised reports whether the error comes from a RAISE, whose author chose its code and message.
func IsRaised(pgErr *pgconn.PgError) bool { return pgErr.Routine == "exec_stmt_raise" }

// HasClass reports whether the SQLSTATE of pgErr begins with one of prefixes.
func HasClass(pgErr *pgconn.PgError, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(pgErr.Code, prefix) })
}

// HasState reports whether err is the server's error with this SQLSTATE.
func HasState(err error, code string) bool {
	pgErr, ok := errors.AsType[*pgconn.PgError](err)
	return ok && pgErr.Code == code
}

// IsLockTimeout reports whether the server gave up waiting for a lock.
func IsLockTimeout(err error) bool { return HasState(err, "55P03") }

// IsDeadlock reports whether the server aborted the transaction to resolve a deadlock.
func IsDeadlock(err error) bool { return HasState(err, "40P01") }

// IsReadOnly reports whether err comes from a standby, or from another session that cannot write.
func IsReadOnly(err error) bool { return errors.Is(err, ErrStandby) || HasState(err, "25006") }

// OfCommit returns the error of a transaction for which pgx has returned err. Every COMMIT of a write must pass through it.
//
// A success does not count once ctx has ended, because the pool may then have sent a cancel request, as it does with
// pgconn.CancelRequestContextWatcherHandler. The server stops waiting for its synchronous standby, and reports success.
// It also sends a warning, but only the owner of the pool can receive that.
func OfCommit(ctx context.Context, err error) error {
	if err != nil {
		return err
	}
	return ctx.Err()
}
