package ferry_test

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/store/lanedefaults"
	"github.com/goferry/goferry/internal/testenv/traffic"
	"github.com/goferry/goferry/schedule"
)

// scarcity says what limits a store. A batch makes two requests: a read and a commit.
type scarcity struct {
	Latency     time.Duration // of a request
	PerInput    bool          // The latency is that of each input of a batch.
	Connections int           // 0 for unlimited
	Quota       float64       // requests a second, beyond which the store throttles; 0 for unlimited
	Limiter     float64       // the share of Quota to which the client paces its requests; 0 for no limiter

	// IsDown, if set, says whether the store rejects a request for the key, so long after it was opened.
	IsDown func(request string, key int, age time.Duration) bool
}

// scarceStore is a store that keeps nothing, and only takes time or throttles.
type scarceStore struct {
	scarcity
	connections chan struct{}
	opened      time.Time

	mu          sync.Mutex
	quotaUsed   time.Time // guarded by mu; when the quota has paid for all requests so far
	limiterFree time.Time // guarded by mu; when the limiter admits the next request
}

var errTooManyRequests = &backends.Error{Op: "request", Class: backends.ErrRefused, Err: errors.New("429")}

func (s *scarceStore) request(ctx context.Context, inputs int) error {
	if err := schedule.Sleep(ctx, s.pace()); err != nil {
		return err
	}
	if s.isThrottled() {
		time.Sleep(s.Latency)
		return errTooManyRequests
	}

	if s.Connections > 0 {
		select {
		case s.connections <- struct{}{}:
			defer func() { <-s.connections }()
		case <-ctx.Done():
		}
	}
	if s.PerInput {
		return schedule.Sleep(ctx, s.Latency*time.Duration(inputs))
	}
	return schedule.Sleep(ctx, s.Latency)
}

// pace returns how long the client's limiter delays the next request.
func (s *scarceStore) pace() time.Duration {
	if s.Limiter == 0 {
		return 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()

	wait := max(time.Until(s.limiterFree), 0)
	s.limiterFree = time.Now().Add(wait + interval(s.Limiter*s.Quota))
	return wait
}

// isThrottled charges one request to the quota, which allows a burst of one second's requests.
func (s *scarceStore) isThrottled() bool {
	if s.Quota == 0 {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()

	debt := max(time.Until(s.quotaUsed), 0)
	if debt >= time.Second {
		return true
	}
	s.quotaUsed = time.Now().Add(debt + interval(s.Quota))
	return false
}

func interval(perSecond float64) time.Duration {
	return time.Duration(float64(time.Second) / perSecond)
}

// scarceBatch is the environment of one call.
type scarceBatch struct {
	store  *scarceStore
	inputs int
}

func (b scarceBatch) read(ctx context.Context, key int) (int, error) {
	return 0, b.request(ctx, "read", key)
}

func (b scarceBatch) commit(ctx context.Context, key, _, next int) (int, error) {
	return next, b.request(ctx, "commit", key)
}

func (b scarceBatch) request(ctx context.Context, name string, key int) error {
	if b.store.IsDown != nil && b.store.IsDown(name, key, time.Since(b.store.opened)) {
		return &backends.Error{Op: name, Class: backends.ErrRefused, Err: errors.New("connection refused")}
	}
	return b.store.request(ctx, b.inputs)
}

// scarceWrite retries as a service does by default.
var scarceWrite = fold.New[*backends.Error](func(input crate) int { return input.n }, scarceBatch.read,
	func(count int, _ crate) (int, int, bool) { return count + 1, count, true }, scarceBatch.commit,
	schedule.Exponential(5*ms).Capped(200*ms).Jittered().And(schedule.Recurs(20)))

// open returns lanes in front of a new store, and the function that closes them.
func (s scarcity) open(cfg ferry.Config) (submit traffic.Submit, closeLanes func()) {
	store := &scarceStore{scarcity: s, connections: make(chan struct{}, s.Connections), opened: time.Now()}
	call := func(ctx context.Context, key int, inputs []crate) ([]int, error) {
		return scarceWrite.Provide(scarceBatch{store, len(inputs)}).Call(ctx, key, inputs)
	}
	lanes := ferry.PerKey(lanedefaults.ForAnyStore(cfg), func(input crate) int { return input.key }, call)

	submit = func(ctx context.Context, key, id int) error {
		_, err := lanes.Submit(ctx, crate{key: key, n: id})
		return err
	}
	return submit, func() { _ = lanes.Close(context.Background()) } // It fails only with its context.
}
