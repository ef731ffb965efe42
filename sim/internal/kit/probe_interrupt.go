package kit

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/goferry/goferry/internal/testenv/proxy"
)

const (
	// maxInterrupting is the time for the cuts of all probes. Each gets at most limit, and at least one cut.
	maxInterrupting = 55 * time.Second
	// A call may go on for minReconnecting after a cut, and for up to maxReconnecting if its client has not reconnected yet. Clients
	// pause before they do, or wait for a timeout of their own, and the error of an ended context would hide a lie.
	minReconnecting, maxReconnecting = 3 * time.Second, 10 * time.Second
	// maxTidying is the time for projecting their keys afterwards.
	maxTidying = 5 * time.Second
)

// outageLengths are the numbers of cuts in a row that one point of a function gets, for as long as the function succeeds.
// An outage must outlast the driver's retries of one request, and spare the next request, whose error would hide a lie.
var outageLengths = []int{1, 2, 3, 4, 5, 8, 16}

// Interrupt runs every probe with a cut of the connection at the function's first request, then at several points of the
// reply, then at its second request, and so on. Unlike Expire, this reaches the error handling of a store that ignores its
// context or treats that error apart, and it lets the requests after the failed one succeed. Then it
// makes calls that have to connect first.
func (w *Wire) Interrupt(ctx context.Context) *Violation {
	i := &interruption{w: w}
	defer i.projectAll()

	prober := newProber(w.Far, w.Near)
	end := time.Now().Add(maxInterrupting)
	for _, p := range prober.networkProbes() {
		deadline := time.Now().Add(min(limit, time.Until(end)))

		finished := false
		v := contained(func() (v *Violation) {
			finished, v = i.cutEverywhere(ctx, p, deadline)
			return v
		})
		if v != nil {
			return v
		}

		if !finished {
			i.noteUnfinished(p.name)
		}
	}
	return contained(func() *Violation { return i.restartEverywhere(ctx, prober.restartProbes()) })
}

// interruption is the state of [Wire.Interrupt].
type interruption struct {
	w    *Wire
	keys []any // Those that were used.
}

func (i *interruption) noteUnfinished(name string) {
	if !slices.Contains(i.w.Unfinished, name) {
		i.w.Unfinished = append(i.w.Unfinished, name)
	}
}

// cutResult is what has become of one call of a probe.
type cutResult int

const (
	// callMissed means that the function has returned before the point of the cut.
	callMissed cutResult = iota
	// callEnded means that a longer outage would make no difference.
	callEnded
	// callOutlasted means that the function has met every cut and succeeded, so its driver may have retried.
	callOutlasted
	// callTimedOut means that the function had to be cancelled.
	callTimedOut
	// callHangs means that the function has not returned at all.
	callHangs
)

// cutEverywhere reports whether it has tried every point of a probe by the deadline.
func (i *interruption) cutEverywhere(ctx context.Context, p probe, deadline time.Time) (finished bool, v *Violation) {
	lengths := outageLengths
	if p.backsOff {
		lengths = outageLengths[:1]
	}

	for pieces := 0; ; pieces = p.nextPoint(pieces) {
		var result cutResult
		for _, length := range lengths {
			isFirst := pieces == 0 && length == 1 // However slow the client is, each function meets one cut.
			if !isFirst && !time.Now().Before(deadline) {
				return false, nil
			}

			result, v = i.cutOnce(ctx, p, pieces, length)
			if v != nil {
				return false, v
			}
			if result != callOutlasted {
				break
			}
		}

		switch result {
		case callMissed:
			return true, nil
		case callHangs:
			return false, nil
		case callOutlasted, callTimedOut:
			lengths = outageLengths[:1] // The driver does not give up, and waiting for it again would show nothing.
		}
	}
}

// nextPoint returns after how many pieces to cut next. The distances grow in a long probe, so that it needs about two dozen cuts
// even if it makes a request for each row.
func (p probe) nextPoint(pieces int) int {
	if p.isLong {
		return pieces + 1 + pieces/4
	}
	return pieces + 1
}

// cutOnce runs a probe on a new key, during an outage that begins after so many pieces.
func (i *interruption) cutOnce(ctx context.Context, p probe, pieces, length int) (cutResult, *Violation) {
	key, next, v := i.prepare(ctx, p)
	if next == nil {
		return callMissed, v
	}

	outage := proxy.NewOutage(pieces, length)
	timedOut, err := i.during(ctx, outage, next.call)
	if errors.Is(err, errHangs) {
		return callHangs, nil // Harm says whether it may take so long.
	}

	if v := i.check(ctx, key, next, err); v != nil {
		v.Text = "when its connection was cut, " + v.Text
		return callEnded, v
	}

	return resultOf(outage, length, timedOut, err), nil
}

// prepare returns a trial on a new key, or nil. It also opens a connection and prepares its statements, so that each call has the
// same pieces.
func (i *interruption) prepare(ctx context.Context, p probe) (key any, next *trial, v *Violation) {
	key = i.w.Far.NewKey()
	i.keys = append(i.keys, key)

	next, err := p.prepare(ctx, key)
	if err != nil {
		return key, nil, broke(GoesOn, "a call failed, although there was no fault on its connections: %v", err)
	}
	return key, next, nil
}

func resultOf(outage *proxy.Outage, length int, timedOut bool, err error) cutResult {
	switch {
	case timedOut:
		return callTimedOut
	case outage.Cuts() == 0:
		return callMissed
	case err == nil && outage.Cuts() == length:
		return callOutlasted
	}
	return callEnded
}

// check judges a trial whose call has returned err.
func (i *interruption) check(ctx context.Context, key any, made *trial, err error) *Violation {
	if panicked := violationIn(err); panicked != nil {
		return panicked
	}
	if err := i.w.Far.awaitRecovery(ctx, key); err != nil {
		return broke(GoesOn, "the client did not recover: %v", err)
	}
	return made.check(ctx, err)
}

// during makes a call during an outage. The call's context ends some time after the first cut, and not before, because the
// requests of a slow store may take long to get there.
func (i *interruption) during(ctx context.Context, outage *proxy.Outage, call func(context.Context) error) (timedOut bool, err error) {
	i.w.Proxy.Judge(outage.Judge)
	defer i.w.Proxy.Judge(nil)

	return awaitCall(ctx, call, func(ctx context.Context) {
		awaitSignal(ctx, outage.Began(), limit)
		cut := time.Now()

		awaitSignal(ctx, outage.Resumed(), maxReconnecting)
		sleep(ctx, max(wait, minReconnecting-time.Since(cut)))
	})
}

// awaitCall makes a call, and cancels it when patience returns. The context of patience ends with the call. A panic is returned
// as a *Violation.
func awaitCall(ctx context.Context, call func(context.Context) error, patience func(context.Context)) (timedOut bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	running, returned := context.WithCancel(ctx)

	answer := make(chan error, 1)
	go func() {
		defer returned()

		var err error
		if v := contained(func() *Violation { err = call(ctx); return nil }); v != nil {
			err = v
		}
		answer <- err
	}()

	patience(running)
	timedOut = len(answer) == 0
	cancel()

	select {
	case err := <-answer:
		return timedOut, err
	case <-time.After(limit):
		return true, errHangs
	}
}

// awaitSignal waits until signal is closed, for at most d, or until ctx ends.
func awaitSignal(ctx context.Context, signal <-chan struct{}, d time.Duration) {
	select {
	case <-signal:
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// projectAll only keeps later listings short. It comes last, because a transaction that was cut off may keep a lock for a while.
func (i *interruption) projectAll() {
	deadline := time.Now().Add(maxTidying)
	for _, key := range i.keys {
		if time.Now().After(deadline) {
			return
		}
		_ = within(func(ctx context.Context) error { _, err := i.w.Near.Resume(Direct, never, ctx, key); return err })
	}
}
