package ferry

import (
	"context"
	"slices"
	"sync"
)

// sharedValues is a context with those values that are the same for all callers of a keyless batch. Any other value is
// nil, because the call would use it for the inputs of callers that have another, such as a different tenant.
//
// A context cannot list its values, so the callers are compared when a key is first asked for. The result is remembered
// until the call ends: the callers may themselves be batches, whose sizes would otherwise multiply.
type sharedValues struct {
	context.Context // always Background

	callers []context.Context // at least two; includes those that leave during the call, because their inputs stay

	mu    sync.Mutex   // guards the fields below
	known []knownValue // the results of Value; no map, because keys are few and need not be hashable
	mixed []mixedValue // the values that were withheld and deserve a warning
	ended bool         // nothing more is remembered, so that a kept context holds no key in memory
}

// knownValue is a result of sharedValues.Value.
type knownValue struct{ key, value any }

// shareValuesLocked limits the values of the call to those that all callers of b share. It cannot wait until the call
// begins: by then the callers may have been answered, and b would no longer know them.
func (b *batch[K, I, O]) shareValuesLocked() {
	var callers []context.Context
	previous := b.context.firstCaller

	for w := range b.waiters.all {
		if isCopy(w.ctx, previous) {
			continue
		}
		if callers == nil {
			callers = append(make([]context.Context, 0, b.waiters.len), previous)
		}
		callers = append(callers, w.ctx)
		previous = w.ctx
	}

	if callers == nil {
		return // All have the first caller's context.
	}
	b.shared = &sharedValues{Context: context.Background(), callers: callers}
	b.context.values = context.WithoutCancel(b.shared) // Otherwise the callers' cancellation would be compared as a value.
}

// Value implements [context.Context].
func (s *sharedValues) Value(key any) any {
	if value, ok := s.recall(key); ok {
		return value
	}

	value := s.callers[0].Value(key)
	for _, caller := range s.callers[1:] {
		if other := caller.Value(key); !sameValue(value, other) {
			s.noteMixed(key, value, other)
			value = nil
			break
		}
	}

	s.remember(key, value)
	return value
}

// recall returns the value that remember has recorded for key.
func (s *sharedValues) recall(key any) (value any, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, known := range s.known {
		if sameValue(known.key, key) {
			return known.value, true
		}
	}
	return nil, false
}

// remember records the value of key, if the call is still running.
func (s *sharedValues) remember(key, value any) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if !s.ended {
		s.known = append(s.known, knownValue{key, value})
	}
}

// noteMixed records that two callers have the values a and b for key, of which one may be nil.
func (s *sharedValues) noteMixed(key, a, b any) {
	if a == nil {
		a = b
	}
	mixed := newMixedValue(key, a)
	if mixed.isExpected() {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	if !s.ended && !slices.Contains(s.mixed, mixed) {
		s.mixed = append(s.mixed, mixed)
	}
}

// end records that the call has ended, and returns the mixed values that it has asked for.
func (s *sharedValues) end() []mixedValue {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.ended = true
	s.known = nil
	return s.mixed
}
