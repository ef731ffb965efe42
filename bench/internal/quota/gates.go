package quota

import (
	"errors"
	"time"

	"golang.org/x/time/rate"
)

// request is what a [gate] knows about a request.
type request struct {
	kind, key string
	age       time.Duration // The time since the store has started.
	serving   int           // The requests on which the store is working.
}

// gate returns nil if the store serves a request, and otherwise a throttle. The store calls it under its lock.
type gate func(request) error

// errThrottled is the status 429, without a Retry-After.
var errThrottled = errors.New("too many requests")

// retryAfter is the status 429 with a Retry-After.
type retryAfter time.Duration

func (r retryAfter) Error() string             { return errThrottled.Error() }
func (r retryAfter) Unwrap() error             { return errThrottled }
func (r retryAfter) RetryAfter() time.Duration { return time.Duration(r) }

func throttleIf(refused bool) error {
	if refused {
		return errThrottled
	}
	return nil
}

func admitAll(request) error { return nil }

// tokenBucket refills steadily, and starts full.
func tokenBucket(perSecond float64, burst int) gate {
	tokens := rate.NewLimiter(rate.Limit(perSecond), burst)
	return func(request) error { return throttleIf(!tokens.Allow()) }
}

// fixedWindows serves n requests in each period of the clock.
func fixedWindows(n int, period time.Duration) gate {
	var start time.Duration
	var served int

	return func(r request) error {
		if current := r.age.Truncate(period); current != start {
			start = current
			served = 0
		}
		if served == n {
			return errThrottled
		}

		served++
		return nil
	}
}

// slidingWindow serves n requests in any second.
func slidingWindow(n int) gate {
	var served []time.Duration

	return func(r request) error {
		for len(served) > 0 && r.age-served[0] >= time.Second {
			served = served[1:]
		}
		if len(served) == n {
			return errThrottled
		}

		served = append(served, r.age)
		return nil
	}
}

// countingRefusals allows n requests a second, and counts the refused ones too. Like HAProxy's http_req_rate, it
// estimates a sliding second from two fixed ones.
func countingRefusals(n int) gate {
	requests := map[time.Duration]int{} // By the start of their second.

	return func(r request) error {
		start := r.age.Truncate(time.Second)
		requests[start]++

		overlap := 1 - (r.age - start).Seconds()
		estimate := requests[start] + int(overlap*float64(requests[start-time.Second]))
		return throttleIf(estimate > n)
	}
}

// connections serves n requests at a time.
func connections(n int) gate {
	return func(r request) error { return throttleIf(r.serving >= n) }
}

// withBan refuses everything for the time ban after a refusal, so each request during the ban extends it.
func (g gate) withBan(ban time.Duration) gate {
	var until time.Duration

	return func(r request) error {
		if r.age >= until && g(r) == nil {
			return nil
		}

		until = r.age + ban
		return errThrottled
	}
}

// withRetryAfter adds a Retry-After to each refusal.
func (g gate) withRetryAfter(pause time.Duration) gate {
	return func(r request) error {
		if g(r) != nil {
			return retryAfter(pause)
		}
		return nil
	}
}

// separateGates gives each group of requests a gate of its own.
func separateGates(groupOf func(request) string, newGate func() gate) gate {
	gates := map[string]gate{}

	return func(r request) error {
		group := groupOf(r)
		if gates[group] == nil {
			gates[group] = newGate()
		}
		return gates[group](r)
	}
}
