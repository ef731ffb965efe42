package projected

// This file and the sweep_*.go files implement Sweeper.Run.
//
// The goal is that every pending key of a store is projected in the end, whichever process committed to it and
// whatever the store, the views or other keys do. A sweeper is a reconciler: the store says what is pending, and
// everything in memory only schedules the work. Losing any of it costs at most an extra or a later visit.
//
// The steps:
//
//  1. Each round lists the pending keys from the beginning, and queues every key that is idle and not in
//     backoff (sweep_list.go). Sweeper.Wake queues a key without waiting for a listing (sweep_keys.go).
//  2. A queue starts a visit for its next key whenever one of its concurrency slots is free (sweep_queues.go).
//     With Sweeper.Isolate, listed keys, woken keys and retries each have their own queue and slots. A woken
//     key of a service that has waited long may start before it has its slot (sweep_early.go). A
//     subscription may also limit the visits of all queues together (sweep_turns.go).
//  3. The visit reads the key and projects it once, in a goroutine of its own (sweep_visit.go, visit.go).
//  4. After a success the key is forgotten. After a failure it backs off, and the first listing or Wake after
//     the backoff queues it again. A conflict and the limit on one visit's work (ErrBehind) are not failures.
//  5. Each round also polls a few logs that are in backoff, to notice an operator's repair (sweep_poll.go).
//  6. When the listing ends, the round forgets the keys that are no longer pending, calls OnRound
//     (sweep_report.go) and pauses, longer on a busy store (sweep_busy.go). It does not wait for its visits.
//  7. On a store whose listings are expensive, the pause is long, and the keys that are known to be unfinished
//     are queued again without a listing (sweep_storepace.go).
//
// The states of a key:
//
//	State    Meaning                  Next
//	unknown  not in sweep.keys        idle, when it is listed or woken
//	idle     may be in backoff        queued, when it is listed or woken outside its backoff, or is due for a poll or step 7
//	                                  unknown, when a complete listing omits it or its backoff ended long ago
//	queued   waits for a slot         running, when it is first in its queue and gets a slot
//	                                  unknown, when a complete listing omits it and no visit was requested
//	running  is visited or polled     unknown, when the visit leaves nothing pending
//	                                  idle, otherwise
//
// A key that is woken while it is running is queued again as soon as its visit ends, unless it then backs off. With
// Sweeper.Isolate, a key is also queued again if its visit asks to continue a backlog.
//
// The invariants:
//
//   - A key never has two visits at once, because only a queued key is started.
//   - A key is in sweep.running exactly while its state is running, and it is not forgotten during that time.
//   - sweep.mu is never held while the store, a view or a hook runs, so one that hangs does not block Wake,
//     Health or the other visits. A panic or a call of runtime.Goexit in any of the three becomes an error.
//   - No visit starts once the context of Run has ended, which lets Run wait for all of them.

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/base/fair"
	"github.com/goferry/goferry/internal/base/pace"
	"github.com/goferry/goferry/schedule"
)

// Run sweeps until ctx ends. It then waits for the running scan and visits to return, and returns the
// error of ctx. So at shutdown, wait for Run before you close the store. Do not call Run again before
// it has returned.
//
// Run panics if a number or a duration in s is negative, and names the field. It also panics if Park is
// set and the pipeline cannot park: see [ProjectedWrite.Parking].
func (s *Sweeper[K, ID]) Run(ctx context.Context) error {
	s.mustBeValid()
	r := s.newSweep(ctx)
	s.current.Store(r)
	defer s.current.Store(nil)

	unsubscribe := s.subscribe(r.noteUnfinished)
	defer unsubscribe()

	// If ctx has already ended, there is no round at all.
	err := schedule.Sleep(ctx, 0)
	for err == nil {
		pause := r.runRound()
		r.reportDuring(func() { err = r.waitForNextRound(pause) })
	}

	// Once the lock is taken, a concurrent Wake has either started its visit or will start none.
	r.mu.Lock()
	r.stopped = true
	r.mu.Unlock()

	r.reportDuring(r.visits.Wait)
	return err
}

// sweep is the state of one [Sweeper.Run].
type sweep[K, ID comparable] struct {
	// These fields are constant, or safe for concurrent use.
	Sweeper[K, ID]                   // a copy, with the defaults filled in
	ctx            context.Context   // the context of Run
	backoff        schedule.Schedule // the delays after the failures of one key
	pace           *pace.Pace        // enforces Rate
	visits         sync.WaitGroup    // the goroutines of visits and polls
	storePace      *storePace        // nil if Every is set
	wiring         wiring
	startsEarly    bool // A visit that has been queued for long may start without a slot: see sweep_early.go.
	maxVisits      int  // the number of turns, or zero if visits need none: see sweep_turns.go

	// Only the rounds use these fields, and rounds do not overlap.
	pauses      *schedule.Run // yields the next pause of Sweeper.Every
	listTimeout time.Duration // how long the next listing may go without yielding a key

	pauseAfterFailure time.Duration // the last pause at a store's pace if its listing had failed, and otherwise zero

	// mu guards all fields below, including each keyEntry and visitQueue in them.
	mu sync.Mutex

	keys    map[K]*keyEntry // each key from when it is listed or woken until it is forgotten
	queues  [queueCount]visitQueue[K]
	running map[K]time.Time // the keys that are being visited or polled, and since when
	stopped bool            // Run is only waiting for the last visits.

	busy         *busyDetector[K] // nil unless the pauses are the default ones
	listingBegan time.Time        // when the latest listing began

	rounds     int   // the number of rounds begun, which is also the number of the current one
	counts     Round // what the latest listing has counted so far
	listingErr error // the error of the latest listing that has ended; errNoRound before the first
	hookErr    error // the last failure of OnVisit or OnRound, until it is reported

	// listingProgress is when the current listing began or last yielded a key, and zero between listings. If no
	// further key is yielded, the contexts of the listing and of countParked will both have ended by listingProgress
	// + listingAllowance. Sweeper.Live uses that to detect a store that ignores its context.
	listingProgress  time.Time
	listingAllowance time.Duration

	// listingStuckAfter is how long a listing may yield no key before it is reported. Unlike listTimeout, it grows only
	// when a slow listing has ended by itself, so a store that hangs cannot raise it.
	listingStuckAfter time.Duration

	// These fields determine the backoff of the view as a whole: see backoffEndLocked.
	failingKeys   int // the number of keys with a failure and no success since, as of the last round
	failedRetries int // the number of retries that have failed since the last one that succeeded
}

// mustBeValid panics if a field of s is out of range, or needs what the store does not support.
func (s *Sweeper[K, ID]) mustBeValid() {
	switch {
	case s.Concurrency < 0:
		panic("projected: Sweeper.Concurrency is negative")
	case s.Timeout < 0:
		panic("projected: Sweeper.Timeout is negative")
	case s.Rate < 0:
		panic("projected: Sweeper.Rate is negative")
	case s.MinBackoff < 0:
		panic("projected: Sweeper.MinBackoff is negative")
	case s.MaxBackoff < 0:
		panic("projected: Sweeper.MaxBackoff is negative")
	case s.Park.Tries < 0:
		panic("projected: Sweeper.Park.Tries is negative")
	case s.Park.Age < 0:
		panic("projected: Sweeper.Park.Age is negative")
	case s.Park.enabled() && s.lag == nil:
		panic("projected: Sweeper.Park is set, but the store does not support parking: give NewSweeper a write with ProjectedWrite.Parking")
	}
}

// newSweep returns the state of a new Run, with the defaults filled in.
func (s *Sweeper[K, ID]) newSweep(ctx context.Context) *sweep[K, ID] {
	r := &sweep[K, ID]{
		Sweeper:    *s,
		ctx:        ctx,
		keys:       map[K]*keyEntry{},
		running:    map[K]time.Time{},
		busy:       newBusyDetector(s),
		listingErr: errNoRound,
	}

	r.Concurrency = cmp.Or(s.Concurrency, 8)
	r.Timeout = cmp.Or(s.Timeout, time.Minute)
	r.MinBackoff = cmp.Or(s.MinBackoff, 100*time.Millisecond)
	r.MaxBackoff = cmp.Or(s.MaxBackoff, time.Minute)
	if r.Park.Counts == nil {
		r.Park.Counts = failure.IsPermanent
	}

	r.backoff = schedule.Exponential(r.MinBackoff).Capped(r.MaxBackoff).JitteredBetween(0.5, 1)
	r.pauses = r.Every.Start()
	r.listTimeout = r.Timeout
	r.listingStuckAfter = r.Timeout
	r.pace = pace.New(s.Rate)
	if s.Every.IsZero() {
		r.storePace = new(storePace)
	}

	options := fair.OptionsOf(ctx, s)
	r.startsEarly = options.StartsEarly
	r.maxVisits = options.MaxVisits
	r.wiring.skipsRegistration = options.SkipsRegistration
	r.configureQueues(options.Yielding)
	return r
}
