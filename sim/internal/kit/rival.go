package kit

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// A commit waits only so long for its rival, because it may hold a lock or a connection that the rival needs.
const (
	// The timeout of a look is that many times the duration of a read, within these bounds.
	readsPerLook                   = 8
	minLookTimeout, maxLookTimeout = 50 * time.Millisecond, 2 * time.Second

	// These are multiples of that timeout: for the rival's write, and for the sum of the waits of one kind.
	looksPerWrite, looksInAll = 5, 20
)

// yielding is the context of a commit that waits for a rival each time that it is consulted, which a client does for
// every request. Value counts too, because only its calls pass through a context that the store has derived from this one.
type yielding struct {
	context.Context
	rival *rival
}

func (y yielding) Done() <-chan struct{} {
	y.rival.beforeRequest()
	return y.Context.Done()
}

func (y yielding) Err() error {
	y.rival.beforeRequest()
	return y.Context.Err()
}

// Deadline is called when the store derives a context with a timeout.
func (y yielding) Deadline() (time.Time, bool) {
	y.rival.hidden.Store(true)
	return y.Context.Deadline()
}

func (y yielding) Value(key any) any {
	y.rival.await(&y.rival.waitedInValue)

	value := y.Context.Value(key)
	if _, forPackageContext := value.(context.Context); !forPackageContext {
		y.rival.hidden.Store(false)
	}
	return value
}

// rival is a writer that reads a record whenever another writer's commit yields, and overtakes that commit as soon as its
// write is visible. Unless the rival is blocked, the commit waits no longer than those requests take.
type rival struct {
	lookTimeout time.Duration

	looks    chan chan bool // Each gets whether the write is visible.
	stopped  chan struct{}  // Closed when the commit has returned.
	finished chan struct{}  // Closed when run has returned.
	err      error          // That of a request of run. It may be read once finished is closed.

	// These are durations. A client may call Value hundreds of times, which must not use up the time of Done and Err.
	waited, waitedInValue atomic.Int64

	// hidden says that the commit may have derived a context with a timeout, and that no request has shown through it.
	hidden atomic.Bool

	mu        sync.Mutex
	consulted bool // The commit has called Done or Err.
	missed    bool // The commit went on without the rival, perhaps after its write.
}

func newRival(readTime time.Duration) *rival {
	return &rival{
		lookTimeout: min(max(readsPerLook*readTime, minLookTimeout), maxLookTimeout),
		looks:       make(chan chan bool),
		stopped:     make(chan struct{}),
		finished:    make(chan struct{}),
	}
}

// run returns when it has called overtake, after an error, or after stop.
func (r *rival) run(look func() (written bool, err error), overtake func() error) {
	defer close(r.finished)

	for written := false; !written; {
		select {
		case <-r.stopped:
			return
		case answer := <-r.looks:
			if written, r.err = look(); r.err != nil {
				return
			}
			answer <- written
		}
	}
	r.err = overtake()
}

func (r *rival) stop() { close(r.stopped) }

// waitResult says how a wait for the rival has ended.
type waitResult int

const (
	notWritten waitResult = iota
	rivalFinished
	timedOut
)

// beforeRequest waits for the rival, and records whether the rival may have missed its moment.
func (r *rival) beforeRequest() {
	result := r.await(&r.waited)

	r.mu.Lock()
	defer r.mu.Unlock()

	r.consulted = true
	switch result {
	case timedOut:
		r.missed = true
	case notWritten:
		r.missed = false // Earlier timeouts came before the write too.
	}
}

// await lets the rival look, and overtake if it can. It adds the time that this takes to waited.
func (r *rival) await(waited *atomic.Int64) waitResult {
	if time.Duration(waited.Load()) >= looksInAll*r.lookTimeout {
		return timedOut
	}
	began := time.Now()
	defer func() { waited.Add(int64(time.Since(began))) }()

	timeout := time.NewTimer(r.lookTimeout)
	defer timeout.Stop()

	looks, answer := r.looks, make(chan bool, 1)
	for {
		select {
		case looks <- answer:
			looks = nil
		case written := <-answer:
			if !written {
				return notWritten
			}
			timeout.Reset(looksPerWrite * r.lookTimeout)
		case <-r.finished:
			return rivalFinished
		case <-timeout.C:
			return timedOut
		}
	}
}

// untried says why the commit may have read its record without the rival getting there first. It is "" otherwise.
func (r *rival) untried() string {
	r.mu.Lock()
	defer r.mu.Unlock()

	switch {
	case !r.consulted:
		return ignoresContext
	case r.missed:
		return rivalWasLate
	case r.hidden.Load():
		return behindTimeout
	}
	return ""
}
