package mongodb

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/x/mongo/driver"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/store/share"
)

var (
	// ErrSchema is the error of [Open] and [Migrate] for a collection that is missing, has a newer
	// format, or holds other documents.
	ErrSchema = errors.New("the collection does not have the expected format")
	// ErrUnsafe is the error of [Open] and [Migrate] for a server that is standalone, older than 8.0,
	// or does not journal majority writes. It is also the cause of any operation on a shard that does not.
	// They also fail with it if the collection lacks its index, as after a restore that has not finished.
	ErrUnsafe = errors.New("unsafe server")
	// ErrClosed is the permanent cause of operations after [DB.Close].
	ErrClosed = failure.New("mongodb: the DB is closed")
)

const journalSetting = "writeConcernMajorityJournalDefault"

var errUnjournaled = fmt.Errorf("%w: majority writes are not journaled: set %s to true with rs.reconfig()", ErrUnsafe, journalSetting)

var errNoIndex = fmt.Errorf("%w: the collection lacks the index %q, which a restore builds last: let the restore finish, or "+
	"restore again into an empty database; create the index only if the data is complete (see docs/operations.md)", ErrUnsafe, tagIndex)

var errConflict error = &backends.Error{Class: backends.ErrConflict}

// Server error codes.
const (
	codeBadValue          = 2
	codeFailedToParse     = 9
	codeUnauthorized      = 13
	codeLockTimeout       = 24
	codeInvalidOptions    = 72
	codeIndexOptions      = 85
	codeIndexKeySpecs     = 86
	codeWriteConflict     = 112
	codeQueryPlanKilled   = 175
	codeNoSuchTransaction = 251
	codeNotInTransaction  = 263
	codeAPIStrict         = 323
	codeInterrupted       = 11601
	codeAtlas             = 8000
)

// sizeCodes are the server errors that a smaller write avoids.
var sizeCodes = map[int]string{
	257: "TransactionTooLarge", 388: "TransactionTooLargeForCache", 10334: "BSONObjectTooLarge",
	17419: "updated document too large", 17420: "upserted document too large",
}

// dataCodes are the server errors that the values of a view's write cause.
var dataCodes = map[int]string{
	2: "BadValue", 14: "TypeMismatch", 15: "Overflow", 28: "PathNotViable", 40: "ConflictingUpdateOperators",
	52: "DollarPrefixedFieldName", 53: "InvalidIdField", 56: "EmptyFieldName", 57: "DottedFieldName", 66: "ImmutableField",
	121: "DocumentValidationFailure", 171: "CannotIndexParallelArrays", 241: "ConversionFailure",
	11000: "DuplicateKey", 16755: "invalid geometry",
}

// hasCode reports whether err is or wraps a server error with one of the codes.
func hasCode(err error, codes ...int) bool {
	server, ok := errors.AsType[mongo.ServerError](err)
	return ok && slices.ContainsFunc(codes, server.HasErrorCode)
}

// isDenied reports whether the user, or the client's API version, may not run a command.
func isDenied(err error) bool { return hasCode(err, codeUnauthorized, codeAPIStrict, codeAtlas) }

// isTransient reports whether a transaction was aborted and may succeed if it is run again.
func isTransient(err error) bool {
	if hasCode(err, codeInterrupted) { // Another process may have ended the transaction as abandoned.
		return !errors.Is(err, backends.ErrUnknown)
	}

	labeled, ok := errors.AsType[mongo.LabeledError](err)
	return ok && labeled.HasErrorLabel("TransientTransactionError") && !errors.Is(err, backends.ErrUnknown)
}

// classify gives a class to the error of an operation that has sent no commit. That class is [backends.ErrRefused],
// unless the caller's context ctx has ended. Then it is [backends.ErrUnknown], because a group may still run the
// operation. An error that already has a class is returned unchanged.
func classify(ctx context.Context, err error) error {
	if _, classified := errors.AsType[*backends.Error](err); classified || err == nil {
		return err
	}

	switch {
	case ctx.Err() != nil:
		return unknown(err)
	case errors.Is(err, share.ErrClosed):
		err = ErrClosed
	case hasCode(err, codeNotInTransaction) && strings.Contains(err.Error(), journalSetting):
		err = errUnjournaled
	case hasCode(err, codeBadValue) && strings.Contains(err.Error(), "hint provided does not correspond to an existing index"):
		err = errNoIndex
	case slices.ContainsFunc(mongo.ErrorCodes(err), func(code int) bool { return sizeCodes[code] != "" }):
		err = fmt.Errorf("%w: %w", backends.ErrTooLarge, err)
	}
	return refused(err)
}

// refused returns err as a definite failure: nothing was written.
func refused(err error) error { return &backends.Error{Class: backends.ErrRefused, Err: redact(err)} }

// unknown returns err as an unknown outcome: the write may have happened, or still may.
func unknown(err error) error { return &backends.Error{Class: backends.ErrUnknown, Err: redact(err)} }

// commitError classifies the error of commitTransaction. The driver retries that command, so an
// error may follow an attempt that succeeded. Only NoSuchTransaction proves an abort, and the
// server labels it as transient only if a majority confirms it.
func commitError(err error) error {
	switch {
	case err == nil:
		return nil
	case hasCode(err, codeNoSuchTransaction) && isTransient(err):
		return refused(err)
	}
	return unknown(err)
}

// viewCause returns the cause to report for the error of a view function. It makes the error permanent if the view's
// data is at fault. It also hides the server's message, which can quote values.
func viewCause(err error) error {
	if errors.Is(err, driver.ErrDocumentTooLarge) {
		return fmt.Errorf("%w: %w", backends.ErrTooLarge, err)
	}
	if _, ok := errors.AsType[mongo.MarshalError](err); ok {
		return fmt.Errorf("%w: %w", backends.ErrInvalid, &redactedError{"a value cannot be encoded as BSON", err})
	}

	codes := mongo.ErrorCodes(err)
	if len(codes) == 0 || codes[0] == 0 {
		return redactDecoding(err)
	}

	named := &redactedError{describeCode(codes[0], err), err}
	switch {
	case sizeCodes[codes[0]] != "":
		return fmt.Errorf("%w: %w", backends.ErrTooLarge, named)
	case dataCodes[codes[0]] != "":
		return fmt.Errorf("%w: %w", backends.ErrInvalid, named)
	}
	return named
}

// maxName is the most bytes that a key, an ID or a view name may have.
const maxName = 4096

// checkNames fails with [backends.ErrTooLarge] if a name is longer than maxName.
func checkNames(names ...string) error {
	if slices.ContainsFunc(names, func(name string) bool { return len(name) > maxName }) {
		return refused(fmt.Errorf("%w: a key, ID or view name has more than %d bytes", backends.ErrTooLarge, maxName))
	}
	return nil
}
