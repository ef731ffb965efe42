package grid

import (
	"cmp"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/api/googleapi"
)

const (
	// failureMemory is how long a failure explains timeouts even if other requests succeed. It is longer than [Backoff].
	failureMemory = 10 * time.Second
	// outageMemory is how long it does so if none succeeds. A failing service may be slow to answer the retry.
	outageMemory = longest
	// silenceLimit is how long a request may go unanswered before that explains timeouts. It changes only their text, and
	// is less than the time that a pipeline's commit has by default.
	silenceLimit = 20 * time.Second
)

// health remembers the last transient failure of the service. It explains the timeouts of calls that did not see that
// response themselves.
type health struct {
	mu        sync.Mutex
	throttled time.Time // guarded by mu: when the last 429 arrived
	failed    time.Time // guarded by mu: when the last other failure arrived; zero if a 429 came later
	status    int       // guarded by mu: the HTTP status of that failure, 0 for no response
	recovered bool      // guarded by mu: a request has succeeded since

	silent atomic.Int64 // the requests that have been waiting for at least silenceLimit
}

func (h *health) noteFailure(f *Failure) {
	h.mu.Lock()
	defer h.mu.Unlock()

	switch f.Kind {
	case Throttled:
		h.throttled = time.Now()
		h.failed = time.Time{}
	case Unclear:
		h.failed = time.Now()
		h.status = f.Status
		h.recovered = false
	}
}

// watched sends a request, and counts it as silent from silenceLimit on.
func watched[T any](h *health, send func(...googleapi.CallOption) (T, error)) (response T, err error) {
	timer := time.AfterFunc(silenceLimit, func() { h.silent.Add(1) })
	defer func() {
		if timer.Stop() {
			return
		}
		if err != nil { // Client.failure does not note a request whose context has ended.
			h.noteFailure(&Failure{Kind: Unclear})
		}
		h.silent.Add(-1)
	}()

	return send()
}

func (h *health) noteSuccess() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.recovered = true
}

func (h *health) isThrottled() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return time.Since(h.throttled) < failureMemory
}

// Outage names the last failure of the service if that is recent and was not the quota. Otherwise it is empty.
func (c *Client) Outage() string {
	h := &c.health
	h.mu.Lock()
	defer h.mu.Unlock()

	age := time.Since(h.failed)
	switch {
	case h.silent.Load() > 0:
		return fmt.Sprintf("a request has had no response for over %v", silenceLimit)
	case age >= outageMemory, age >= failureMemory && h.recovered:
		return ""
	case h.status == 0:
		return "the service last failed without a complete response"
	}
	return fmt.Sprintf("the service last failed with HTTP status %d", h.status)
}

// LastFailure is [Client.Outage] that also names the quota, if a request was throttled a moment ago.
func (c *Client) LastFailure() string {
	if c.health.isThrottled() {
		return cmp.Or(c.Outage(), causeQuota)
	}
	return c.Outage()
}

// Interrupted returns the failure of a request, or of a wait for one, whose context has ended with err. It names the
// last failure of the service, which is probably what took the time.
func (c *Client) Interrupted(err error) *Failure {
	return &Failure{Kind: Unclear, Err: err, Cause: c.LastFailure()}
}

// explainWait corrects the error of a wait for the pacer. During an outage, retries use up the pacer's tokens, but
// a higher quota would not help.
func (c *Client) explainWait(err error) error {
	if f, ok := errors.AsType[*Failure](err); ok {
		f.Cause = cmp.Or(c.Outage(), f.Cause)
	}
	return err
}
