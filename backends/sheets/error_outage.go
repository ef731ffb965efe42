package sheets

import (
	"cmp"
	"context"
	"errors"

	"github.com/goferry/goferry/backends/sheets/internal/grid"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/base/congestion"
)

// Outage returns an error that names the last failure of the service, such as HTTP status 503, a lost connection,
// or a request that has been unanswered for 20 seconds.
//
// It returns nil once that failure is a minute old, or ten seconds if a request has succeeded since. It also returns nil
// if the last failure was the quota, which [Queue.Congestion] reports. It does no I/O and does not block.
func (q *Queue) Outage() error {
	outage := q.client.Outage()
	if outage == "" {
		return nil
	}
	return errors.New(outage)
}

// causeOfDelay returns what explains a timeout, or nil. An outage comes first, because its retries also use up the quota.
func (q *Queue) causeOfDelay() error { return cmp.Or(q.Outage(), q.Congestion()) }

// explainEnd names the last failure of the service in err, if that is only the end of ctx. A retry loop returns such
// an error if ctx has ended before its first attempt.
func (q *Queue) explainEnd(ctx context.Context, err error) error {
	if isExplained(err) || !errors.Is(err, ctx.Err()) {
		return err
	}
	return &Error{Code: CodeInternalError, Detail: q.client.LastFailure(), Err: err}
}

// explainTimeout adds the cause of the delay to the ferry's error for a caller whose deadline has passed.
// [congestion.Announce] would miss a deadline that passes between two batches.
func (q *Queue) explainTimeout(err error) error {
	failed, ok := errors.AsType[*ferry.Error](err)
	if !ok || isExplained(err) {
		return err
	}

	explained := *failed // The callers of a batch share its error.
	explained.Err = congestion.Explain(failed.Err, q.causeOfDelay())
	return &explained
}

// isExplained reports whether err comes from the queue or from a request. Those name their causes themselves.
func isExplained(err error) bool {
	_, ofQueue := errors.AsType[*Error](err)
	_, ofRequest := errors.AsType[*grid.Failure](err)
	return ofQueue || ofRequest
}

// withLastFailure adds the last failure of the service, if there is one, to what a call was waiting for.
func (q *Queue) withLastFailure(waitedFor string) string {
	if last := q.client.LastFailure(); last != "" {
		return waitedFor + ": " + last
	}
	return waitedFor
}
