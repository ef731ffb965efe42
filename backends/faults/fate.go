package faults

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/schedule"
)

// fate says what happens to one call, or to one row of a put.
type fate struct {
	op          Op
	key         any
	call        int // Its number among all calls and rows, from 1.
	fault       error
	hangs       []*hang // Those in force when the call began.
	there, back time.Duration
	draw        float64 // From 0 to 1: how late a late write is, and how much of a lost listing arrives.
}

// begin decides what happens to a call, and carries out the late writes that are due before it.
func (f *Faults) begin(op Op, key any) fate {
	t := f.decide(op, key)
	f.tell(Event{Op: op, Key: key, Fault: t.fault})
	if !errors.Is(t.fault, ErrDown) && !errors.Is(t.fault, ErrCrashed) {
		f.landBefore(t.call)
	}
	return t
}

func (f *Faults) decide(op Op, key any) fate {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.calls++
	t := fate{op: op, key: key, call: f.calls, hangs: f.hangs}
	s := f.ops[op]
	switch {
	case f.crashed:
		t.fault = ErrCrashed
	case s.broken || s.isOut(time.Since(f.start)):
		t.fault = ErrDown
	default:
		if f.plan.ByTime {
			name := crc32.ChecksumIEEE(fmt.Append(nil, op, key))
			s.draws = rand.New(rand.NewPCG(f.plan.Seed^uint64(name)<<32, uint64(time.Since(f.start))))
		}
		s.decide(&t)
		f.crashed = s.count == s.CrashAfter
	}
	return t
}

// opState is the state of one operation.
type opState struct {
	Mix
	draws  *rand.Rand
	count  int // Of the calls that no outage and no crash refused.
	broken bool
}

func newOpStates(plan Plan) map[Op]*opState {
	states := map[Op]*opState{}
	for i, op := range allOps {
		draws := rand.New(rand.NewPCG(plan.Seed, uint64(i)))
		states[op] = &opState{Mix: plan.mixOf(op), draws: draws}
	}
	return states
}

func (s *opState) isOut(now time.Duration) bool {
	return slices.ContainsFunc(s.Outages, func(w Window) bool { return w.From <= now && now < w.To })
}

// decide always takes the same random numbers for a call, needed or not, so that changing one rate
// does not change the other faults.
func (s *opState) decide(t *fate) {
	s.count++
	throttled, lost, late := s.meets(s.Throttle), s.meets(s.Lost), s.meets(s.Late)
	takes := s.Latency.Min + time.Duration(s.draws.Float64()*float64(s.Latency.Max-s.Latency.Min))
	t.there = time.Duration(s.draws.Float64() * float64(takes))
	t.back = takes - t.there
	t.draw = s.draws.Float64()
	switch {
	case throttled:
		t.fault = ErrThrottled
	case lost:
		t.fault = ErrLost
	case late:
		t.fault = ErrLate
	}
}

func (s *opState) meets(r Rate) bool {
	drawn := s.draws.Float64() < r.P
	counted := r.M > 0 && s.count*r.N/r.M > (s.count-1)*r.N/r.M
	return counted || drawn
}

// arrives reports whether the store carries out the call now.
func (t fate) arrives() bool { return t.fault == nil || errors.Is(t.fault, ErrLost) }

// err returns the error for the fault, or nil if there is none.
func (t fate) err() error {
	switch {
	case t.fault == nil:
		return nil
	case errors.Is(t.fault, ErrLost), errors.Is(t.fault, ErrLate):
		return t.failed(backends.ErrUnknown, t.fault)
	}
	return t.failed(backends.ErrRefused, t.fault)
}

func (t fate) failed(class, cause error) error {
	return &backends.Error{Op: string(t.op), Key: t.key, Class: class, Err: cause}
}

// goThere waits for the time that the call takes to reach the store.
func (t fate) goThere(ctx context.Context) error {
	for _, h := range t.hangs {
		h.wait(ctx, t.op, t.key)
	}
	if err := schedule.Sleep(ctx, t.there); err != nil {
		return t.failed(backends.ErrUnknown, err)
	}
	return nil
}

// goBack waits for the time that the reply takes. If that is none, the caller gets the reply even
// if ctx has ended.
func (t fate) goBack(ctx context.Context) error {
	if t.back == 0 {
		return nil
	}
	if err := schedule.Sleep(ctx, t.back); err != nil {
		return t.failed(backends.ErrUnknown, err)
	}
	return nil
}
