package etcd

import (
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
)

var (
	// ErrUnsafe is the error of [Open] for a client configuration or a server with which writes
	// could get lost or happen twice.
	ErrUnsafe = errors.New("the connection would lose or repeat writes")
	// ErrClosed is the cause of an operation that is refused because its DB is closed. It is
	// permanent.
	ErrClosed = failure.New("etcd: closed")
	// ErrMaxTxnOps is the cause of an operation that is refused because the servers take fewer
	// operations in a transaction than Config.MaxTxnOps says. It is permanent.
	ErrMaxTxnOps = failure.New("etcd: Config.MaxTxnOps is more than the servers take")
	// ErrTimeout is the cause if no reply came within Config.Timeout. The outcome is unknown then.
	ErrTimeout = errors.New("etcd: no reply within Config.Timeout")
)

// oldTokens has the errors after which the client has to send the request again with a new token.
var oldTokens = []error{rpctypes.ErrInvalidAuthToken, rpctypes.ErrAuthOldRevision, rpctypes.ErrUserEmpty}

// errLearner is the reply of a member that does not vote yet. The client does not export it in this form.
var errLearner = rpctypes.Error(rpctypes.ErrGRPCNotSupportedForLearner)

// refusals has the errors that a server returns only if it does not apply the write. After all
// others the outcome is unknown.
//
// ErrNoSpace is not one of them, because a server also returns it for the write that crosses the
// quota, and applies that write.
var refusals = append([]error{
	rpctypes.ErrRequestTooLarge,
	rpctypes.ErrTooManyOps,
	rpctypes.ErrTooManyRequests,
	rpctypes.ErrPermissionDenied,
	rpctypes.ErrAuthFailed,
	errLearner,
}, oldTokens...)

// classified returns an error of the client with its class. The first two cases are permanent.
func classified(err error) error {
	switch {
	case errors.Is(err, rpctypes.ErrRequestTooLarge):
		return refused(fmt.Errorf("%w: %w", backends.ErrTooLarge, err))
	case errors.Is(err, rpctypes.ErrTooManyOps):
		return refused(fmt.Errorf("%w: %w", ErrMaxTxnOps, err))
	case isOneOf(err, refusals):
		return refused(err)
	}
	return unknown(err)
}

func isOneOf(err error, answers []error) bool {
	return slices.ContainsFunc(answers, func(answer error) bool { return errors.Is(err, answer) })
}

func refused(cause error) error { return &backends.Error{Class: backends.ErrRefused, Err: cause} }
func unknown(cause error) error { return &backends.Error{Class: backends.ErrUnknown, Err: cause} }
