// Package operator encodes requests in the stall of a checkpoint, where the sweepers of every process can read
// them: an operator's request to retry or reject an entry, and a closing process's offer of a key. The next
// attempt clears or replaces the stall, and an operator's request with it.
package operator

import "strings"

// retryPrefix is stored, so it must not change between releases.
const retryPrefix = "(retry requested) "

// WithRetry returns cause with a retry request.
func WithRetry(cause string) string { return retryPrefix + strings.TrimPrefix(cause, retryPrefix) }

// HasRetry reports whether cause has a retry request.
func HasRetry(cause string) bool { return strings.HasPrefix(cause, retryPrefix) }

// rejectPrefix is stored too. It includes a retry request, which ends the backoff.
const rejectPrefix = retryPrefix + "(reject requested) "

// Reject returns the stall that asks a route to reject the commands of the blocking entry.
func Reject(reason string) string { return rejectPrefix + reason }

// rejectAllPrefix is stored too. Release 0.6 does not know it, and sees only the retry request.
const rejectAllPrefix = retryPrefix + "(reject all requested) "

// RejectAll returns the stall that asks for the rejection of every command of the key that fails once more.
func RejectAll(reason string) string { return rejectAllPrefix + reason }

// Rejection returns the reason of a request made by [Reject] or [RejectAll].
func Rejection(cause string) (reason string, all, requested bool) {
	reason, all = strings.CutPrefix(cause, rejectAllPrefix)
	if all {
		return reason, true, true
	}

	reason, requested = strings.CutPrefix(cause, rejectPrefix)
	return reason, false, requested
}
