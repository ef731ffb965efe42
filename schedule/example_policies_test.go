package schedule_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/schedule"
)

// A schedule spaces the retries of one batch, and knows nothing of the other batches. If 200 keys are busy while the
// store is down, each of them retries, and the store gets more requests than when it was healthy.
//
// A circuit breaker is shared by all keys. After five failures in a row, this breaker lets one request a second
// through, until a request succeeds. Put it around each function of your store, inside the retries.
func Example_circuitBreaker() {
	var circuit breaker

	requests := 0
	read := func(context.Context) (string, error) {
		requests++
		return "", errors.New("unavailable")
	}

	var err error
	for range 200 {
		_, err = guard(context.Background(), &circuit, read)
	}
	fmt.Println(requests, "of 200 requests reached the store")
	fmt.Println(err)
	// Output:
	// 5 of 200 requests reached the store
	// not sent: the store has failed too often
}

// guard sends a request unless the breaker is open.
func guard[T any](ctx context.Context, b *breaker, request func(context.Context) (T, error)) (T, error) {
	if !b.allow() {
		var zero T
		return zero, &notSent{retryAfter: rand.N(2 * time.Second)}
	}

	result, err := request(ctx)
	b.record(storeWorks(err))
	return result, err
}

// storeWorks reports whether the store has answered. A conflict is an answer, and so is the refusal of a bad input.
func storeWorks(err error) bool {
	return err == nil || failure.IsConflict(err) || failure.IsPermanent(err)
}

// breaker is a circuit breaker. The zero value is closed, which means that it lets requests through.
type breaker struct {
	mu        sync.Mutex
	failures  int       // in a row
	nextProbe time.Time // when an open breaker lets the next request through
}

func (b *breaker) allow() bool {
	b.mu.Lock()
	defer b.mu.Unlock()

	if b.failures >= 5 && time.Now().Before(b.nextProbe) {
		return false
	}
	b.nextProbe = time.Now().Add(time.Second)
	return true
}

func (b *breaker) record(works bool) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if works {
		b.failures = 0
	} else {
		b.failures++
	}
}

// notSent is the error of a request that the breaker has held back. A pipeline retries only errors of its own error
// type, so wrap notSent in that type unless the type is error.
type notSent struct{ retryAfter time.Duration }

func (*notSent) Error() string { return "not sent: the store has failed too often" }

// NotWritten tells the pipeline that the store has not changed.
func (*notSent) NotWritten() bool { return true }

// RetryAfter delays the retry. The delay is random, or all keys would return to the store at the same moment.
func (n *notSent) RetryAfter() time.Duration { return n.retryAfter }

// A retry budget limits the retries of all keys together, and never holds back a first attempt. With this budget, ten
// successes earn one retry, and at most ten retries can be saved up. A rare failure is still retried, but an outage
// soon empties the budget, and each batch then fails after its first attempt.
//
// Give callers that resubmit the same budget, or their retries take the place of the pipeline's.
func Example_retryBudget() {
	var retries budget
	policy := schedule.Spaced(time.Millisecond).And(schedule.Recurs(3)).While(retries.spend)

	requests := 0
	read := func(context.Context) (string, error) {
		requests++
		err := errors.New("unavailable")
		retries.record(err)
		return "", err
	}

	for range 200 {
		_, _ = schedule.Retry(context.Background(), policy, read)
	}
	fmt.Println(requests, "requests instead of 800")
	// Output: 210 requests instead of 800
}

// A budget counts in tenths of a retry.
const (
	costOfRetry = 10
	maxSpent    = 10 * costOfRetry
)

// budget is a retry budget. The zero value is full.
type budget struct {
	mu    sync.Mutex
	spent int
}

// spend reports whether the budget allows a retry after err, and takes the retry out of the budget.
func (b *budget) spend(err error) bool {
	if failure.IsConflict(err) {
		return true // Another writer came first, which says nothing against the store.
	}

	b.mu.Lock()
	defer b.mu.Unlock()

	if b.spent+costOfRetry > maxSpent {
		return false
	}
	b.spent += costOfRetry
	return true
}

// record earns a tenth of a retry if a request has succeeded. Call it after each request to the store.
func (b *budget) record(err error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if err == nil {
		b.spent = max(0, b.spent-1)
	}
}
