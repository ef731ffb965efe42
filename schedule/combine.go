package schedule

import (
	"errors"
	"time"
)

// And goes on while both s and other do. The delay is the longer of the two.
func (s Schedule) And(other Schedule) Schedule {
	return Schedule{func(now time.Duration) stepFunc {
		left, right := s.at(now), other.at(now)
		return func(t tick) (time.Duration, bool) {
			l, lok := left(t)
			r, rok := right(t)
			return max(l, r), lok && rok
		}
	}}
}

// Or goes on while s or other does. The delay is the shorter of the two, or that of the only one
// that goes on. Both are asked on every step, so one that has ended may go on later if an error
// decides that: see [Schedule.While].
func (s Schedule) Or(other Schedule) Schedule {
	return Schedule{func(now time.Duration) stepFunc {
		left, right := s.at(now), other.at(now)
		return func(t tick) (time.Duration, bool) {
			l, lok := left(t)
			r, rok := right(t)
			switch {
			case !lok:
				return r, rok
			case !rok:
				return l, true
			}
			return min(l, r), true
		}
	}}
}

// Then follows s until it ends, and next from that step on.
func (s Schedule) Then(next Schedule) Schedule {
	return Schedule{func(now time.Duration) stepFunc {
		step, first := s.at(now), true
		return func(t tick) (time.Duration, bool) {
			delay, ok := step(t)
			if !ok && first {
				step, first = next.at(t.now), false
				return step(t)
			}
			return delay, ok
		}
	}}
}

// Repeated restarts s each time it ends, on the same step. It ends if a fresh run of s ends at
// once.
func (s Schedule) Repeated() Schedule {
	return Schedule{func(now time.Duration) stepFunc {
		step, fresh := s.at(now), true
		return func(t tick) (time.Duration, bool) {
			delay, ok := step(t)
			if !ok && !fresh {
				step = s.at(t.now)
				delay, ok = step(t)
			}
			fresh = false
			return delay, ok
		}
	}}
}

// ResetAfter restarts s on the first step that is d or more after the step on which it last
// started, even if it has ended meanwhile. It panics if d is negative.
func (s Schedule) ResetAfter(d time.Duration) Schedule {
	require(d >= 0, "ResetAfter: d must not be negative, got %v", d)
	return Schedule{func(now time.Duration) stepFunc {
		step, began := s.at(now), now
		return func(t tick) (time.Duration, bool) {
			if t.now-began >= d {
				step, began = s.at(t.now), t.now
			}
			return step(t)
		}
	}}
}

// UpTo goes on as s does, on steps that are less than d after the first one. The last delay is not
// shortened, so it may end later than d: see [Schedule.Within]. It panics if d is negative.
func (s Schedule) UpTo(d time.Duration) Schedule {
	require(d >= 0, "UpTo: d must not be negative, got %v", d)
	return Schedule{func(began time.Duration) stepFunc {
		step := s.at(began)
		return func(t tick) (time.Duration, bool) {
			delay, ok := step(t)
			return delay, ok && t.now-began < d
		}
	}}
}

// Within is [Schedule.UpTo], but the last delay is shortened so that it ends no later than d after
// the first step. If an error asks for a longer delay than that, it ends. So no run begins later
// than d, but the last may end later. It panics if d is negative.
func (s Schedule) Within(d time.Duration) Schedule {
	require(d >= 0, "Within: d must not be negative, got %v", d)
	return Schedule{func(began time.Duration) stepFunc {
		step := s.UpTo(d).at(began)
		return func(t tick) (time.Duration, bool) {
			delay, ok := step(t)
			left := d - (t.now - began)
			if t.spread != nil && ok && t.least <= left {
				*t.spread = min(*t.spread, left-t.least)
			}
			return min(delay, left), ok && t.least <= left
		}
	}}
}

// While goes on as s does after errors for which holds returns true, and ends at any other. When a
// function is repeated the error is nil. It panics if holds is nil.
func (s Schedule) While(holds func(error) bool) Schedule {
	require(holds != nil, "While: holds must not be nil")
	return s.revise(func(t tick, delay time.Duration) (time.Duration, bool) {
		return delay, holds(t.err)
	})
}

// Until goes on as s does until the first error for which holds returns true, and ends there. It
// panics if holds is nil.
func (s Schedule) Until(holds func(error) bool) Schedule {
	require(holds != nil, "Until: holds must not be nil")
	return s.While(func(err error) bool { return !holds(err) })
}

// WhileFailure goes on as s does after errors that are or wrap an E for which holds returns true,
// and ends at any other. If holds is nil every E will do.
func WhileFailure[E error](s Schedule, holds func(E) bool) Schedule {
	return s.While(func(err error) bool {
		failure, ok := errors.AsType[E](err)
		return ok && (holds == nil || holds(failure))
	})
}

// Tap calls f on each step on which s goes on, with the error of the function and the delay of s.
// It panics if f is nil.
func (s Schedule) Tap(f func(err error, delay time.Duration)) Schedule {
	require(f != nil, "Tap: f must not be nil")
	return s.revise(func(t tick, delay time.Duration) (time.Duration, bool) {
		f(t.err, delay)
		return delay, true
	})
}

// Delayed replaces each delay of s by what f returns for it, or by zero if that is negative. It
// panics if f is nil.
func (s Schedule) Delayed(f func(time.Duration) time.Duration) Schedule {
	require(f != nil, "Delayed: f must not be nil")
	return s.revise(func(_ tick, delay time.Duration) (time.Duration, bool) {
		return max(f(delay), 0), true
	})
}

// AddDelay makes each delay of s longer by d. It panics if d is negative.
func (s Schedule) AddDelay(d time.Duration) Schedule {
	require(d >= 0, "AddDelay: d must not be negative, got %v", d)
	return s.Delayed(func(delay time.Duration) time.Duration { return add(delay, d) })
}

// Capped replaces each delay of s that is longer than limit by limit. Behind [Schedule.Jittered] it
// makes all delays equal that were far above limit. Before it, they stay spread. It panics if limit
// is negative.
func (s Schedule) Capped(limit time.Duration) Schedule {
	require(limit >= 0, "Capped: limit must not be negative, got %v", limit)
	return s.Delayed(func(delay time.Duration) time.Duration { return min(delay, limit) })
}

// Jittered is JitteredBetween(0.8, 1.2).
func (s Schedule) Jittered() Schedule { return s.JitteredBetween(0.8, 1.2) }

// JitteredBetween multiplies each delay of s by a factor drawn uniformly between low and high. It
// panics unless both are finite and 0 <= low <= high.
//
// It also spreads the wait that an error asks for, or requests that a store has throttled together
// would return together. That wait only grows, by a random fraction below high-low of itself, or of
// a second if that is less. So [Schedule.Jittered] turns five seconds into 5 to 5.4.
func (s Schedule) JitteredBetween(low, high float64) Schedule {
	require(isFactor(low), "JitteredBetween: low must be finite and not negative, got %v", low)
	require(isFactor(high), "JitteredBetween: high must be finite and not negative, got %v", high)
	require(low <= high, "JitteredBetween: low must not be above high, got %v and %v", low, high)
	return s.revise(func(t tick, delay time.Duration) (time.Duration, bool) {
		fraction := (high - low) * t.random()
		if t.spread != nil {
			*t.spread = scale(min(t.least, time.Second), fraction)
		}
		return scale(delay, low+fraction), true
	})
}

// revise lets f change the decision on each step on which s goes on.
func (s Schedule) revise(f func(t tick, delay time.Duration) (time.Duration, bool)) Schedule {
	return Schedule{func(now time.Duration) stepFunc {
		step := s.at(now)
		return func(t tick) (time.Duration, bool) {
			delay, ok := step(t)
			if !ok {
				return 0, false
			}
			return f(t, delay)
		}
	}}
}
