package kit

import (
	"context"
	"errors"
	"time"

	"github.com/goferry/goferry/internal/testenv/proxy"
)

// This file makes calls whose client has to connect first, as after a restart of its server. A client may report a failure to
// connect in another way than a lost request, and the other cuts never meet one, because their connections are open.

const (
	// maxRestarting is the time for all of these calls.
	maxRestarting = 15 * time.Second
	// handshakeRequests is how many requests of a new connection are cut. Clients greet, log in, and choose a database.
	handshakeRequests = 4
	// noticeTime lets a client notice that its idle connections are closed.
	noticeTime = 10 * time.Millisecond
)

// restart is the state of these calls.
type restart struct {
	*interruption
	probes   []probe
	deadline time.Time
	// noticesLate says that the client finds a closed connection only by losing a request on it.
	noticesLate bool
}

// restartFault runs a probe with a fault.
type restartFault func(context.Context, probe) (cutResult, *Violation)

// restartEverywhere tries one fault on all probes before the next, because the time may not suffice for a client that pauses.
func (i *interruption) restartEverywhere(ctx context.Context, probes []probe) *Violation {
	r := &restart{interruption: i, probes: probes, deadline: time.Now().Add(maxRestarting)}

	for requests := range handshakeRequests + 1 {
		if waits, v := r.tryOnAll(ctx, r.cutHandshake(requests)); waits || v != nil {
			return v
		}
		if requests > 0 {
			continue
		}
		if _, v := r.tryOnAll(ctx, r.refuse); v != nil {
			return v
		}
	}
	return nil
}

// tryOnAll stops early if the client waits until it is connected, because then no function gets an error of this fault.
func (r *restart) tryOnAll(ctx context.Context, fault restartFault) (waits bool, v *Violation) {
	for _, p := range r.probes {
		if !time.Now().Before(r.deadline) {
			r.noteUnfinished("a new connection")
			break
		}

		result, v := fault(ctx, p)
		if v != nil {
			return false, v
		}
		if result == callTimedOut || result == callHangs {
			return true, nil
		}
	}
	return false, nil
}

// cutHandshake returns a fault that cuts a new connection after so many requests.
func (r *restart) cutHandshake(requests int) restartFault {
	return func(ctx context.Context, p probe) (result cutResult, v *Violation) {
		for _, length := range outageLengths {
			result, v = r.cutHandshakeOnce(ctx, p, requests, length)
			if v != nil || result != callOutlasted || !time.Now().Before(r.deadline) {
				break
			}
		}
		return result, v
	}
}

func (r *restart) cutHandshakeOnce(ctx context.Context, p probe, requests, length int) (cutResult, *Violation) {
	key, next, v := r.prepare(ctx, p)
	if next == nil {
		return callMissed, v
	}

	r.w.Proxy.Cut()
	r.letNotice(ctx, key)

	outage := proxy.NewOutageAfterRequests(requests, length)
	timedOut, err := r.during(ctx, outage, next.call)
	if errors.Is(err, errHangs) {
		return callHangs, nil
	}
	if v := r.check(ctx, key, next, err); v != nil {
		v.Text = "when the server had closed its connections and a new one was cut, " + v.Text + causeConnecting
		return callEnded, v
	}

	if requests == 0 && outage.Cuts() == 0 && err != nil && !r.noticesLate {
		r.noticesLate = true
		return r.cutHandshakeOnce(ctx, p, requests, length)
	}
	return resultOf(outage, length, timedOut, err), nil
}

const causeConnecting = ". Look at the errors of connecting and of a handshake, which a client may report in another way"

// refuse is a fault that refuses all connections until the function returns.
func (r *restart) refuse(ctx context.Context, p probe) (cutResult, *Violation) {
	key, next, v := r.prepare(ctx, p)
	if next == nil {
		return callMissed, v
	}

	reopen := r.w.Proxy.Refuse()
	r.letNotice(ctx, key)
	timedOut, err := awaitCall(ctx, next.call, func(ctx context.Context) { sleep(ctx, minReconnecting) })
	if err := reopen(); err != nil {
		return callEnded, broke(GoesOn, "the test's own proxy could not listen again, which is no fault of the store: %v", err)
	}

	if errors.Is(err, errHangs) {
		return callHangs, nil
	}
	if v := r.check(ctx, key, next, err); v != nil {
		v.Text = "when the server refused connections, " + v.Text + causeConnecting
		return callEnded, v
	}

	if timedOut {
		return callTimedOut, nil
	}
	return callEnded, nil
}

// letNotice returns when the client is likely to know that its connections are closed.
func (r *restart) letNotice(ctx context.Context, key any) {
	sleep(ctx, noticeTime)

	if r.noticesLate {
		_ = within(func(ctx context.Context) error { // It is meant to fail.
			_, err := r.w.Far.ReadFor(ctx, key, nil)
			return err
		})
	}
}
