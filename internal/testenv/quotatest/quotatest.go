// Package quotatest has the load and the quota for tests of throttled views. Use it in virtual time.
package quotatest

import (
	"math/rand/v2"
	"sync"
	"time"
)

// Arrive makes n concurrent calls at irregular moments, which are the same in each run, and waits for them.
func Arrive(n int, perSecond float64, call func(i int)) {
	random := rand.New(rand.NewPCG(1, 2))

	var calls sync.WaitGroup
	for i := range n {
		time.Sleep(time.Duration(random.ExpFloat64() / perSecond * float64(time.Second)))
		calls.Go(func() { call(i) })
	}
	calls.Wait()
}

// Gate decides which requests are throttled. It is safe for concurrent use.
type Gate struct {
	mu        sync.Mutex
	allows    func() bool // called with mu held
	throttled bool        // guarded by mu
}

// OneIn returns a gate that throttles every nth request.
func OneIn(n int) *Gate {
	requests := 0
	return &Gate{allows: func() bool {
		requests++
		return requests%n != 0
	}}
}

// Bucket returns a token bucket that is full.
func Bucket(perSecond, burst float64) *Gate {
	var tokens float64
	var refilled time.Time

	return &Gate{allows: func() bool {
		tokens = min(burst, tokens+time.Since(refilled).Seconds()*perSecond)
		refilled = time.Now()
		if tokens < 1 {
			return false
		}

		tokens--
		return true
	}}
}

// Admit answers a request with nil, or with an error that asks for a pause of a second.
func (g *Gate) Admit() error {
	g.mu.Lock()
	defer g.mu.Unlock()

	if g.allows() {
		return nil
	}
	g.throttled = true
	return throttledError{}
}

// HasThrottled reports whether Admit has ever failed.
func (g *Gate) HasThrottled() bool {
	g.mu.Lock()
	defer g.mu.Unlock()

	return g.throttled
}

type throttledError struct{}

func (throttledError) Error() string             { return "too many requests" }
func (throttledError) RetryAfter() time.Duration { return time.Second }
