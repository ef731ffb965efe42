// Package faults injects faults into any store of package backends: throttling, latency, lost
// replies, delayed writes, outages and crashes.
//
// [New] starts a [Plan], and [View], [Rows] or [Logs] wraps a store with it:
//
//	f := faults.New(faults.Plan{Seed: 1, Put: faults.Mix{Throttle: faults.Rate{N: 1, M: 9}}})
//	store := faults.Rows(f, memory.NewRows[string](Log.Rows, Row.Ident))
//
// For exact timing, [Faults.Break] and [Faults.Heal] control an outage, [Faults.Crash] and
// [Faults.Restart] simulate a crash, [Faults.Hang] blocks calls, and [Faults.Land] applies delayed
// writes. A Faults represents one process; to simulate two, wrap the store once for each.
//
// # Errors
//
// Injected errors are correctly classified [*backends.Error] values whose causes are this package's
// errors. A call that returns [backends.ErrRefused] is never executed. Lost replies and delayed
// writes return [backends.ErrUnknown].
//
// # Reproducibility
//
// Each operation has its own random sequence derived from the seed, so its nth call gets the same
// fault in every run. With concurrent callers, scheduling decides which one that is, unless
// [Plan].ByTime is set.
//
// # Concurrency
//
// Everything is safe for concurrent use. No lock is held during store calls, hooks or injected
// latency.
package faults

import (
	"errors"
	"fmt"
	"sync"
	"time"
)

// The faults. They are the causes of errors, and the Fault of an [Event].
var (
	// ErrThrottled says that the store refused the call.
	ErrThrottled = errors.New("throttled")
	// ErrDown says that the call came during an outage, and was refused.
	ErrDown = errors.New("down")
	// ErrCrashed says that the call did nothing, because the process has crashed and was not
	// restarted.
	ErrCrashed = errors.New("crashed")
	// ErrLost says that the call was carried out, but its reply was lost.
	ErrLost = errors.New("reply lost")
	// ErrLate says that the write was delayed, and will be carried out later.
	ErrLate = errors.New("write delayed")
)

// Faults decides which calls fail, as its [Plan] says. The zero value is not usable: make one with
// [New].
type Faults struct {
	plan  Plan
	start time.Time

	mu      sync.Mutex
	ops     map[Op]*opState // The map never changes. The states are guarded by mu.
	calls   int             // guarded by mu
	crashed bool            // guarded by mu
	late    []lateWrite     // guarded by mu
	hangs   []*hang         // guarded by mu; the elements of a slice never change
}

// New returns a Faults for plan. The outages of the plan are counted from now on. New panics if
// plan is not valid, and names the field.
func New(plan Plan) *Faults {
	plan.mustBeValid()
	if plan.LateBy == 0 {
		plan.LateBy = 8
	}
	return &Faults{plan: plan, start: time.Now(), ops: newOpStates(plan)}
}

// Break begins an outage: all calls of ops are refused until [Faults.Heal]. Without ops it is an
// outage of all operations. Break panics if one of ops is not an operation.
func (f *Faults) Break(ops ...Op) { f.setBroken("Break", ops, true) }

// Heal ends the outage that [Faults.Break] began, for ops, or for all operations if there are none.
// It does not end the outages of the plan. Heal panics if one of ops is not an operation.
func (f *Faults) Heal(ops ...Op) { f.setBroken("Heal", ops, false) }

func (f *Faults) setBroken(by string, ops []Op, broken bool) {
	if len(ops) == 0 {
		ops = allOps
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, op := range ops {
		s, ok := f.ops[op]
		if !ok {
			panic(fmt.Sprintf("faults: %s: no operation is named %q", by, op))
		}
		s.broken = broken
	}
}

// Crash makes every call fail, and do nothing, until [Faults.Restart]. A call that has begun before
// is carried out, because a request that was sent is not stopped by the crash of its sender.
func (f *Faults) Crash() { f.setCrashed(true) }

// Restart ends a crash. Late writes from before the crash are still carried out.
func (f *Faults) Restart() { f.setCrashed(false) }

func (f *Faults) setCrashed(crashed bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.crashed = crashed
}

func (f *Faults) tell(event Event) {
	if f.plan.Hook != nil {
		f.plan.Hook(event)
	}
}
