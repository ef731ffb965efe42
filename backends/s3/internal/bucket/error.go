package bucket

import (
	"errors"
	"net/http"

	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/store/bundled"
)

var errNoETag = errors.New("the reply has no ETag")

// Status returns that of the reply which has caused err, or 0 if none came.
func Status(err error) int {
	if reply, ok := errors.AsType[*smithyhttp.ResponseError](err); ok {
		return reply.HTTPStatusCode()
	}
	return 0
}

// headerOf returns that of the reply which has caused err, or nil if none came.
func headerOf(err error) http.Header {
	if reply, ok := errors.AsType[*smithyhttp.ResponseError](err); ok {
		return reply.Response.Header
	}
	return nil
}

// codeOf returns the name that the server has given to err, or "".
func codeOf(err error) string {
	if reply, ok := errors.AsType[smithy.APIError](err); ok {
		return reply.ErrorCode()
	}
	return ""
}

// isAbsent needs the code, because a missing bucket or a proxy also answers with 404.
func isAbsent(err error) bool { return codeOf(err) == "NoSuchKey" }

// IsFalseCondition reports whether a conditional write was refused because of another. After 412 the condition is false,
// and so it is if the object is absent. After 409 a concurrent request has interfered, and the condition may still hold.
func IsFalseCondition(err error) bool {
	status := Status(err)
	return status == http.StatusPreconditionFailed || status == http.StatusConflict || isAbsent(err)
}

// IsDenied reports whether the role lacks a permission, or the bucket protects an object.
func IsDenied(err error) bool { return Status(err) == http.StatusForbidden }

// isDefinite reports whether the server has turned a request down. Any other failure may follow its effect, or precede it.
func isDefinite(err error) bool {
	status := Status(err)
	isInterrupted := status == http.StatusRequestTimeout || status == statusInterrupted
	return status >= 300 && status < 500 && !isInterrupted || status == http.StatusNotImplemented
}

// statusInterrupted is what a gateway answers if a connection has broken during the request.
const statusInterrupted = 499

// needsNewSignature reports whether the SDK learns from err to correct its clock, or to renew its token.
func needsNewSignature(err error) bool {
	code := codeOf(err)
	return code == "RequestTimeTooSkewed" || code == "ExpiredToken"
}

func isTransient(err error) bool {
	return !isDefinite(err) || Status(err) == http.StatusTooManyRequests || codeOf(err) == "RequestTimeout"
}

// isSlowDown leaves out the 429 with which R2 limits the writes of one object. Fewer batches would not help that key.
// MinIO's 429 concerns the whole server, and says how many requests that still takes.
func isSlowDown(err error) bool {
	if Status(err) == http.StatusTooManyRequests {
		return headerOf(err).Get("X-RateLimit-Remaining") != ""
	}
	return Status(err) == http.StatusServiceUnavailable && codeOf(err) == "SlowDown"
}

// Refused returns the error of a request that may succeed later, or nil if err is nil.
func Refused(err error) error {
	if err == nil {
		return nil
	}
	return &backends.Error{Class: backends.ErrRefused, Err: requestError{err}}
}

// requestError tells an outbox that the rows are not the cause, because its two writes would go to the same object.
type requestError struct{ error }

func (e requestError) Unwrap() error        { return e.error }
func (e requestError) Is(target error) bool { return target == bundled.ErrNotTheRows }
