package sheets

import (
	"cmp"
	"errors"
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
