package sheets

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/goferry/goferry/backends/sheets/internal/fence"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// Code names a kind of failure, in an [Error] and in the verdict of a failed transaction. The codes below
// are complete and stable.
type Code string

// The error codes. A failed transaction's code is also stored in the queue's lastErrorCode column.
const (
	// CodeInvalidTask: a task is malformed or names an unknown column, or its queue row is malformed
	// or was edited. Not retried: correct the task.
	CodeInvalidTask Code = "invalid_task"
	// CodeSchemaDrift: the table cannot be written safely, because of its headers, its versions, a
	// cell's type, or two rows with the same key. Not retried: repair the table, then call [Queue.Reset].
	// For the header of a visible sheet, see [ErrVisibleHeader].
	CodeSchemaDrift Code = "schema_drift"
	// CodeConflict, for a transaction: an insert's key exists, or the row of an update or delete is
	// missing or at another version. Not retried: read again, and submit a new transaction.
	// For an operation: every attempt lost to a concurrent writer, or the call ran out of time while it
	// waited for other writers or the quota. Call it again.
	CodeConflict Code = "conflict"
	// CodePartialApply: other software or a user left the transaction unfinished, and the tables do
	// not reveal whether all of it was applied. Not retried: check the tables, then call [Queue.Reset]
	// or [Queue.Discard].
	CodePartialApply Code = "partial_apply"
	// CodeProcessorTimeout: [ProcessOptions].MaxRuntime ended before the transaction was applied.
	// It is found only in old queue rows. Retried, without using an attempt.
	CodeProcessorTimeout Code = "processor_timeout"
	// CodeInternalError: an unexpected failure, such as an outage, an exhausted quota or a refused batch.
	// A transaction is retried until its attempts are used up. Call an operation again, or for a refusal
	// follow the Detail.
	CodeInternalError Code = "internal_error"
	// CodeRetryLimitExceeded: the transaction has used up [Config].MaxAttempts. Fix the cause, then call
	// [Queue.Reset].
	CodeRetryLimitExceeded Code = "retry_limit_exceeded"
	// CodeDuplicateTask: the task's id is taken by another task. Use a new id.
	CodeDuplicateTask Code = "duplicate_task"
	// CodeDuplicateTransaction: the transaction's id is taken by another transaction. Use a new id.
	CodeDuplicateTransaction Code = "duplicate_transaction"
	// CodeDiscarded: the transaction was abandoned with [Queue.Discard], or was a conflict that a cleanup
	// discarded.
	CodeDiscarded Code = "discarded"
	// CodeDependencyFailed: the transaction that this one depends on failed, or is not in the
	// queue. Fix that, then call [Queue.Reset].
	CodeDependencyFailed Code = "dependency_failed"
	// CodeSheetNotFound: the table is not set up, is still being imported, or its sheet is gone. Call
	// [Queue.Initialize], or copy the sheet back from a copy of an earlier version.
	CodeSheetNotFound Code = "sheet_not_found"
	// CodeSheetProtected: the caller may not edit a sheet that the transaction needs. Add its account
	// to [Config].Editors, and initialize from an account that can already write.
	CodeSheetProtected Code = "sheet_protected"
	// CodeSystemSheetNameCollision: an unrelated sheet has the title or ID that an internal sheet
	// needs. Rename or remove it.
	CodeSystemSheetNameCollision Code = "system_sheet_name_collision"
	// CodeInvalidMeta: a row of the meta sheet cannot be read. Copy it back from a copy of an
	// earlier version; restoring a version of the file undoes later transactions.
	CodeInvalidMeta Code = "invalid_meta"
	// CodeFenceBroken: the fence sheet is gone or was edited, the spreadsheet is a copy, or the
	// service applied two racing commits. Stop the writers, and call [Queue.RepairFence] and then
	// [Queue.Initialize].
	CodeFenceBroken Code = "fence_broken"
	// CodeFenceRewound: the fence is at an older commit than before, for example because an old
	// version of the spreadsheet was restored. The remedy is that of [CodeFenceBroken].
	CodeFenceRewound Code = "fence_rewound"
	// CodeTooLarge: a value, a task or a transaction exceeds what a cell or a request holds. Or, if
	// the error names no transaction, the spreadsheet is full. Split the transaction, or call [Queue.Cleanup].
	CodeTooLarge Code = "too_large"
	// CodeUnknownOutcome: the write may have happened, or may still. Submit the same transaction
	// again.
	CodeUnknownOutcome Code = "unknown_outcome"
	// CodeConfiguration: the credentials, the project, the spreadsheet or an option is not set up
	// correctly, a newer release wrote the spreadsheet, or the service refuses every write to it. The
	// Detail names the remedy or the service's reason.
	CodeConfiguration Code = "configuration"
)

// ErrVisibleHeader is the cause of an error of [Queue.Initialize] if the setup is complete, but people have moved or
// damaged the header of a visible sheet. Reads and writes work. Syncs of that sheet fail, so none of its edits are
// imported, until the header is corrected. [Queue.Run] then catches up without a restart.
//
// A server should log the error and go on. A job that ends with a sync should return it, or each of its retries would
// write and then fail. The error has [CodeSchemaDrift], and names the first such sheet and its row.
//
// An adoption, a new column and a change of [Table].Edits need the header, so their errors do not have this cause.
// Neither have those of a sync.
var ErrVisibleHeader = errors.New("sheets: only syncs of this sheet fail, until its header is corrected")

// Error is the error of this package. It names what is wrong, but holds no payload and no key
// value.
type Error struct {
	Code Code
	// Transaction and Task are ids, Sheet is the name of a table or the title of a sheet, and Row
	// is a row number of that sheet, from 1. Each is zero if it does not apply.
	Transaction, Task, Sheet string
	Row                      int
	// Detail describes the problem. For a refused write it has the service's reason, without values.
	Detail string
	// Err is the cause, such as a context's error, or nil.
	Err error

	wrote bool // the call had committed something before it failed
	final bool // the operation has been tried often enough, see losses
	_     struct{}
}

// Error names the code, the location, the detail and the cause.
func (e *Error) Error() string {
	var b strings.Builder
	b.WriteString("sheets: " + string(e.Code))
	for _, at := range []struct{ what, name string }{{"transaction", e.Transaction}, {"task", e.Task}, {"sheet", e.Sheet}} {
		if at.name != "" {
			fmt.Fprintf(&b, ", %s %q", at.what, at.name)
		}
	}
	if e.Row != 0 {
		fmt.Fprintf(&b, ", row %d", e.Row)
	}
	if e.Detail != "" {
		b.WriteString(": " + e.Detail)
	}
	if e.Err != nil {
		b.WriteString(": " + e.Err.Error())
	}
	return b.String()
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// NotWritten reports whether it is certain that the call wrote nothing, and that nothing will be
// written. It is false if a call of several writes failed after the first.
func (e *Error) NotWritten() bool {
	return e.Code != CodeUnknownOutcome && !e.wrote && !errors.Is(e.Err, fence.ErrDoubled)
}

// Conflict reports whether another write came first.
func (e *Error) Conflict() bool { return e.Code == CodeConflict }

// Permanent reports whether the same call will always fail. After other failures a retry may
// succeed, in some cases only once the spreadsheet is repaired.
func (e *Error) Permanent() bool {
	switch e.Code {
	case CodeInvalidTask, CodeInvalidMeta, CodeDuplicateTask, CodeDuplicateTransaction:
		return true
	case CodeTooLarge:
		return e.Transaction != ""
	}
	return false
}

// RetryAfter returns how long to wait before a retry: ten minutes if the spreadsheet needs a manual
// repair, and otherwise 0.
func (e *Error) RetryAfter() time.Duration {
	if e.Code == CodeSheetProtected || e.Code == CodeSystemSheetNameCollision || e.Code == CodeTooLarge && !e.Permanent() {
		return 10 * time.Minute
	}
	return 0
}

// Is reports whether target is an Error that has the same Code and nothing else, so that
// errors.Is(err, &Error{Code: CodeConflict}) works.
func (e *Error) Is(target error) bool {
	t, ok := target.(*Error)
	return ok && *t == Error{Code: e.Code}
}

// Reasons to read again.
var (
	errBehind = errors.New("sheets: the read is older than what is known")
	errMoved  = errors.New("sheets: another commit came between two reads")
)

const (
	doubled     = "the service applied two racing commits, which may have overwritten each other's rows"
	doubledCure = "stop all writers, check the tables, call RepairFence (sheetsq repair), and run sheetsq probe before you write again"
)

// errorOf returns err as an *Error.
func errorOf(err error) *Error {
	if e, ok := errors.AsType[*Error](err); ok {
		return e
	}
	failure, failed := errors.AsType[*grid.Failure](err)
	var cause error // Stays nil without a failure: a nil *Failure in it would be an error.
	var why, because string
	if failed {
		cause, why = failure, failure.Cause
	}
	if why != "" {
		because = ": " + why
	}
	switch {
	case errors.Is(err, fence.ErrConflict):
		return &Error{Code: CodeConflict, Detail: "another writer came first", Err: fence.ErrConflict}
	case errors.Is(err, errMoved):
		return &Error{Code: CodeConflict, Detail: "another writer came between two reads", Err: errMoved}
	case errors.Is(err, fence.ErrRefused):
		return &Error{Code: CodeInternalError, Detail: "the service refused the batch" + because, Err: err}
	case errors.Is(err, fence.ErrBlocked):
		return &Error{Code: CodeConfiguration, Detail: "the service refuses every write to the spreadsheet" + because, Err: err}
	case errors.Is(err, fence.ErrLost):
		return &Error{Code: CodeInternalError, Detail: "the service failed each time" + because, Err: err}
	case errors.Is(err, fence.ErrUnknown):
		return &Error{Code: CodeUnknownOutcome, Detail: "the write may have happened, or may still" + because, Err: cause}
	case errors.Is(err, fence.ErrMissing), errors.Is(err, fence.ErrUnreadable):
		return &Error{Code: CodeFenceBroken, Sheet: fence.Title, Detail: "the fence is gone or was edited; call RepairFence"}
	case errors.Is(err, fence.ErrDoubled):
		return &Error{Code: CodeFenceBroken, Sheet: fence.Title, Detail: doubled + "; " + doubledCure, Err: fence.ErrDoubled}
	case errors.Is(err, fence.ErrCopied):
		return &Error{Code: CodeFenceBroken, Sheet: fence.Title, Detail: "the spreadsheet is a copy; call RepairFence to make a queue of it"}
	case errors.Is(err, fence.ErrForeign):
		return &Error{Code: CodeSystemSheetNameCollision, Sheet: fence.Title, Detail: "another sheet, or a metadata entry, has its title or id"}
	case errors.Is(err, fence.ErrDenied), failed && failure.Kind == grid.Denied:
		return &Error{Code: CodeConfiguration, Detail: cmp.Or(why, "no access, or no such spreadsheet"), Err: cause}
	case failed:
		return &Error{Code: CodeInternalError, Detail: "a read failed" + because, Err: cause}
	}
	return &Error{Code: CodeInternalError, Err: err}
}
