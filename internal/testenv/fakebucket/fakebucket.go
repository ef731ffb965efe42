// Package fakebucket is a bucket of S3 in memory, behind the real SDK. It opens no socket, so it runs in virtual time.
//
// A [Bucket] is the HTTPClient of a client that has [Endpoint], path-style addresses and any credentials. It answers for
// every bucket name.
package fakebucket

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Endpoint is an address that no name server resolves.
const Endpoint = "http://fakebucket.invalid"

// Latency is the mean time of a small request. Each varies by up to a quarter, and a byte takes 20 ns more.
type Latency struct{ Read, Write time.Duration }

// S3 has the latencies of S3 Standard within a region.
var S3 = Latency{Read: 30 * time.Millisecond, Write: 80 * time.Millisecond}

const perByte = 20 * time.Nanosecond

// Faults say how a bucket misbehaves. Shares are from 0 to 1.
type Faults struct {
	SlowDown      float64 // The share of requests that get 503 SlowDown.
	LostReplies   float64 // The share of PUTs that take effect, and whose connection then breaks.
	PutsPerSecond float64 // A quota for all PUTs, with a burst of one second. The others get SlowDown.
	OncePerSecond bool    // An object takes one PUT a second, as on R2. The others get 429.

	IgnoresIfMatch         bool
	IgnoresIfNoneMatch     bool
	IgnoresIfMatchOfDelete bool
	IgnoresIfMatchIfAbsent bool
}

// Counts are the requests that a bucket has received. Those that it has throttled count only as Throttled.
type Counts struct{ Get, Put, List, Delete, Throttled int }

// Bucket is safe for concurrent use. Make one with [New].
type Bucket struct {
	latency Latency

	mu       sync.Mutex
	random   *rand.Rand
	faults   Faults
	counts   Counts
	objects  map[string]history
	writes   int // It numbers the versions.
	tokens   float64
	filledAt time.Time

	versioning Versioning
	lifecycle  string
}

// New returns an empty bucket.
func New(latency Latency, seed uint64) *Bucket {
	return &Bucket{latency: latency, random: rand.New(rand.NewPCG(seed, 0)), objects: map[string]history{}}
}

func (b *Bucket) locked(f func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	f()
}

// SetFaults applies to the requests that arrive from now on.
func (b *Bucket) SetFaults(faults Faults) { b.locked(func() { b.faults = faults }) }

// SetLifecycle makes the bucket show rules, which are the Rule elements of a LifecycleConfiguration. It does not apply them.
func (b *Bucket) SetLifecycle(rules string) { b.locked(func() { b.lifecycle = rules }) }

// TakeCounts returns the requests since its last call.
func (b *Bucket) TakeCounts() (counts Counts) {
	b.locked(func() { counts, b.counts = b.counts, Counts{} })
	return counts
}

// Func is an HTTPClient that is a function, such as one that wraps [Bucket.Do].
type Func func(*http.Request) (*http.Response, error)

// Do calls f.
func (f Func) Do(r *http.Request) (*http.Response, error) { return f(r) }

// NameOf returns the object of a request, or "" if it is for the bucket.
func NameOf(r *http.Request) string {
	_, name, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	return name
}

// Do answers a request. A PUT that has arrived takes effect even if its context ends.
func (b *Bucket) Do(r *http.Request) (*http.Response, error) {
	var body []byte
	if r.Body != nil {
		var err error
		body, err = io.ReadAll(r.Body)
		if err != nil {
			return nil, err
		}
	}

	if err := b.pause(r.Context(), b.latency.Read/2, 0); err != nil {
		return nil, err
	}

	var reply *http.Response
	b.locked(func() { reply = b.arrive(r) })

	if reply == nil {
		_ = b.pause(context.WithoutCancel(r.Context()), b.latency.Write-b.latency.Read, len(body))

		lost := false
		b.locked(func() { reply, lost = b.finishPut(r, body) })
		if lost {
			return nil, errors.New("read: connection reset by peer")
		}
	}

	if err := b.pause(r.Context(), b.latency.Read/2, int(reply.ContentLength)); err != nil {
		return nil, err
	}

	reply.Header.Set("Date", time.Now().UTC().Format(http.TimeFormat))
	return reply, nil
}

func (b *Bucket) pause(ctx context.Context, mean time.Duration, size int) error {
	if mean == 0 {
		return ctx.Err()
	}

	var factor float64
	b.locked(func() { factor = 0.75 + b.random.Float64()/2 })

	select {
	case <-time.After(time.Duration(factor * float64(mean+time.Duration(size)*perByte))):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// arrive returns nil for a PUT whose upload may begin. The caller holds mu.
func (b *Bucket) arrive(r *http.Request) *http.Response {
	if throttle := b.throttle(r); throttle != nil {
		b.counts.Throttled++
		return throttle
	}

	name, query := NameOf(r), r.URL.Query()
	switch {
	case len(name) > 1024:
		return Refusal(http.StatusBadRequest, "KeyTooLongError")
	case r.Method == http.MethodPut:
		b.counts.Put++
		return b.checkCondition(r)
	case r.Method == http.MethodDelete:
		b.counts.Delete++
		return b.delete(r)
	case name != "":
		b.counts.Get++
		return b.get(r)
	case query.Has("lifecycle"):
		b.counts.Get++
		return b.showLifecycle()
	}

	b.counts.List++
	return b.list(query)
}

// throttle returns nil if r is served. The caller holds mu.
func (b *Bucket) throttle(r *http.Request) *http.Response {
	slowDown := Refusal(http.StatusServiceUnavailable, "SlowDown")
	if b.random.Float64() < b.faults.SlowDown {
		return slowDown
	}
	if r.Method != http.MethodPut {
		return nil
	}

	if rate := b.faults.PutsPerSecond; rate > 0 {
		b.tokens = min(rate, b.tokens+rate*time.Since(b.filledAt).Seconds())
		b.filledAt = time.Now()
		if b.tokens < 1 {
			return slowDown
		}
		b.tokens--
	}

	current, exists := b.objects[NameOf(r)].current()
	if b.faults.OncePerSecond && exists && time.Since(current.writtenAt) < time.Second {
		return Refusal(http.StatusTooManyRequests, "SlowDown")
	}
	return nil
}

func (b *Bucket) showLifecycle() *http.Response {
	if b.lifecycle == "" {
		return Refusal(http.StatusNotFound, "NoSuchLifecycleConfiguration")
	}
	return reply(http.StatusOK, []byte("<LifecycleConfiguration>"+b.lifecycle+"</LifecycleConfiguration>"))
}

func reply(status int, body []byte) *http.Response {
	return &http.Response{
		StatusCode:    status,
		Header:        http.Header{"Content-Length": {strconv.Itoa(len(body))}},
		ContentLength: int64(len(body)),
		Body:          io.NopCloser(bytes.NewReader(body)),
	}
}

// Refusal returns a reply with an error.
func Refusal(status int, code string) *http.Response {
	return reply(status, fmt.Appendf(nil, "<Error><Code>%s</Code><Message>from the fake</Message></Error>", code))
}
