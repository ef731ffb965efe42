package s3_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/fakebucket"
)

var errReset = errors.New("connection reset")

func record(body string) durable.StoredRecord { return durable.StoredRecord{Body: []byte(body)} }

// losingOneReply lets the first write of a head land, calls meanwhile, and then loses the reply.
func losingOneReply(bucket *fakebucket.Bucket, meanwhile func()) fakebucket.Func {
	lost := false
	return func(r *http.Request) (*http.Response, error) {
		reply, err := bucket.Do(r)
		if !writesHead(r) || lost {
			return reply, err
		}

		lost = true
		meanwhile()
		return nil, errReset
	}
}

// copies returns a function that makes copies of r, each with its body.
func copies(r *http.Request) func(context.Context) *http.Request {
	var body []byte
	if r.Body != nil {
		body = assert.Value(io.ReadAll(r.Body))
	}

	return func(ctx context.Context) *http.Request {
		clone := r.Clone(ctx)
		clone.Body = io.NopCloser(bytes.NewReader(body))
		return clone
	}
}

func TestProvedWrites_AfterALostReply(t *testing.T) {
	tests := map[string]struct {
		meanwhile func(*testing.T, durable.Engine)
		want      error
	}{
		"nothing": {func(*testing.T, durable.Engine) {}, nil},
		"an expiry": {func(t *testing.T, other durable.Engine) {
			assert.Equal(t, assert.Value(expireBelow(t.Context(), other, 1)), 1)
		}, nil},
		"31 commits": {func(t *testing.T, other durable.Engine) { commitTimes(t, other, 31) }, nil},
		"32 commits": {func(t *testing.T, other durable.Engine) { commitTimes(t, other, 32) }, backends.ErrUnknown},
	}
	for name, test := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			bucket := newFake()
			other := kindOn(bucket.Do, realSize)
			fill(t, other, "id", 1, 1)

			engine := kindOn(losingOneReply(bucket, func() { test.meanwhile(t, other) }), realSize)
			stored, err := engine.Commit(t.Context(), "k", fenceOf(t, engine, "k"), record("mine"))

			assert.ErrorIs(t, err, test.want)
			assert.Equal(t, errors.Is(err, backends.ErrConflict) || failure.IsNotWritten(err), false)

			// The fence is that of the caller's own record.
			current := assert.Value(other.Read(t.Context(), "k"))
			assert.Equal(t, stored.Fence == current.Fence, string(current.Body) == "mine")
		})
	}
}

func commitTimes(t *testing.T, engine durable.Engine, times int) {
	fence := fenceOf(t, engine, "k")
	for range times {
		fence = assert.Value(engine.Commit(t.Context(), "k", fence, record("later"))).Fence
	}
}

func TestALostReplyDoesNotCreateADeletedKeyAgain(t *testing.T) {
	for commits, want := range map[int]error{0: nil, 40: backends.ErrUnknown} {
		assert.RunInBubble(t, fmt.Sprint(commits), func(t *testing.T) {
			bucket := newFake()
			other := kindOn(bucket.Do, realSize)
			engine := kindOn(losingOneReply(bucket, func() {
				commitTimes(t, other, commits)
				assert.Must(t, other.Delete(t.Context(), "k", fenceOf(t, other, "k")))
			}), realSize)

			assert.ErrorIs(t, assert.Err(engine.Commit(t.Context(), "k", 0, record("mine"))), want)
			assert.Equal(t, fenceOf(t, other, "k"), 0)
		})
	}
}

func TestProvedWrites_BehindAProxyThatResends(t *testing.T) {
	for between, want := range map[int]error{0: nil, 1: nil, 40: backends.ErrUnknown} {
		assert.RunInBubble(t, fmt.Sprint(between), func(t *testing.T) {
			bucket := newInstantFake()
			other := kindOn(bucket.Do, realSize)
			commitTimes(t, other, 1)

			engine := kindOn(func(r *http.Request) (*http.Response, error) {
				again := copies(r)
				if writesHead(r) {
					assert.Value(bucket.Do(again(r.Context())))
					commitTimes(t, other, between)
				}
				return bucket.Do(again(r.Context()))
			}, realSize)

			assert.ErrorIs(t, assert.Err(engine.Commit(t.Context(), "k", fenceOf(t, engine, "k"), record("mine"))), want)
		})
	}
}

func TestAFailedRequestThatHasLostToAnotherIsAConflict(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		bucket, seen := newFake(), newSeen()
		other := kindOn(bucket.Do, realSize)

		engine := kindOn(func(r *http.Request) (*http.Response, error) {
			if writesHead(r) && seen.first("write") {
				commitTimes(t, other, 2)
				return nil, errReset
			}
			return bucket.Do(r)
		}, realSize)

		assert.ErrorIs(t, assert.Err(engine.Commit(t.Context(), "k", 0, record("mine"))), backends.ErrConflict)
	})
}

func TestOnlyOneOfTwoDeletionsSucceeds(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		bucket := newFake()
		first := kindOn(bucket.Do, realSize)
		fill(t, first, "id", 1, 1)
		fence := fenceOf(t, first, "k")

		second := kindOn(before(bucket, writesHead, func() { assert.Must(t, first.Delete(t.Context(), "k", fence)) }), realSize)
		assert.ErrorIs(t, second.Delete(t.Context(), "k", fence), backends.ErrConflict)
	})
}

func TestAnExpiryCausesNoConflict(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		bucket := newFake()
		other := kindOn(bucket.Do, everyWrite)
		fill(t, other, "secret", 1, 2)

		// The commit has sealed both rows when the first expires.
		engine := kindOn(before(bucket, writesHead, func() { assert.Value(expireBelow(t.Context(), other, 1)) }), everyWrite)
		fill(t, engine, "new", 1, 1)

		assert.Equal(t, len(assert.Value(other.Rows(t.Context(), "k"))), 2)
		assert.EqualSlices(t, holding(bucket, idOf("secret", 0)), nil)
	})
}

func TestStatusesOfAWrite(t *testing.T) {
	tests := map[string]struct {
		status  int
		want    error
		resends bool
	}{
		"AccessDenied":               {http.StatusForbidden, backends.ErrRefused, false},
		"NoSuchBucket":               {http.StatusNotFound, backends.ErrRefused, false},
		"NotImplemented":             {http.StatusNotImplemented, backends.ErrRefused, false},
		"PermanentRedirect":          {http.StatusMovedPermanently, backends.ErrRefused, false},
		"RequestTimeout":             {http.StatusBadRequest, backends.ErrRefused, true},
		"ExpiredToken":               {http.StatusBadRequest, backends.ErrRefused, true},
		"RequestCanceled":            {499, backends.ErrUnknown, true},
		"TooManyRequests":            {http.StatusTooManyRequests, backends.ErrRefused, true},
		"ConditionalRequestConflict": {http.StatusConflict, backends.ErrUnknown, true},
		"InternalError":              {http.StatusInternalServerError, backends.ErrUnknown, true},
		"BadGateway":                 {http.StatusBadGateway, backends.ErrUnknown, true},
		"SlowDown":                   {http.StatusServiceUnavailable, backends.ErrUnknown, true},
	}
	for code, test := range tests {
		assert.RunInBubble(t, code, func(t *testing.T) {
			bucket, puts := newFake(), 0
			engine := kindOn(func(r *http.Request) (*http.Response, error) {
				if r.Method != http.MethodPut {
					return bucket.Do(r)
				}
				puts++
				return fakebucket.Refusal(test.status, code), nil
			}, realSize)

			_, err := engine.Commit(t.Context(), "k", 0, record("payload"))
			assert.ErrorIs(t, err, test.want)
			assert.Equal(t, failure.IsPermanent(err), false)
			assert.NotContains(t, err.Error(), "payload")
			assert.Equal(t, puts > 1, test.resends)
		})
	}
}

func TestARefusedBatchDoesNotFallBackOnTwoWrites(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		bucket, puts := newFake(), 0
		c := openCounter(t, kindOn(func(r *http.Request) (*http.Response, error) {
			if r.Method == http.MethodPut {
				puts++
			}
			if r.Method == http.MethodPut && puts == 1 {
				return denied()
			}
			return bucket.Do(r)
		}, realSize))

		assert.Equal(t, c.number(t, "a"), 1)
		assert.Equal(t, puts, 2)
	})
}

func TestRowsAboveTheLimitOfOneWriteTakeSeveral(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, engine := t.Context(), kindOn(newInstantFake().Do, realSize)

		var rows []durable.StoredRow
		for _, id := range []string{"a", "b", "c", "d"} {
			rows = append(rows, durable.StoredRow{ID: id, Body: []byte(strings.Repeat(id, 5<<20))})
		}

		assert.ErrorIs(t, assert.Err(engine.CommitWithRows(ctx, "k", 0, []byte("{}"), rows[:2])), backends.ErrTooLarge)

		stored := assert.Value(engine.Commit(ctx, "k", 0, durable.StoredRecord{Body: rows[0].Body, Behind: true}))
		assert.ErrorIs(t, engine.Settle(ctx, "k", stored.Fence+1, nil, rows[:2]), backends.ErrConflict)
		assert.Must(t, engine.Settle(ctx, "k", stored.Fence, nil, rows[:2]))
		assert.Must(t, engine.Put(ctx, "k", rows))

		assert.Equal(t, assert.Value(engine.Read(ctx, "k")).Behind, false)
		assert.DeepEqual(t, assert.Value(engine.Rows(ctx, "k")), rows)
	})
}

// submitAll lets each process submit to one key from ten goroutines, and returns how many calls have taken over 5 s.
func submitAll(t *testing.T, processes []counter, each int) (late int) {
	var mu sync.Mutex
	var callers sync.WaitGroup

	for p, c := range processes {
		for caller := range 10 {
			callers.Go(func() {
				for n := range each {
					time.Sleep(time.Duration(caller) * 20 * time.Millisecond)

					ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
					_, err := c.Submit(ctx, ticket{"k", idOf(idOf(idOf("", p), caller), n)})
					cancel()

					mu.Lock()
					if err != nil {
						late++
					}
					mu.Unlock()
				}
			})
		}
	}

	callers.Wait()
	return late
}

func TestProcessesThatShareAKeyTakeTurns(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		bucket := newFake()

		var processes []counter
		for range 5 {
			processes = append(processes, openCounter(t, kindOn(bucket.Do, realSize)))
		}
		// Without turns, 20 to 45 of the 1,000 calls are late. With them, the jitter of the retries still makes one late now and then.
		if late := submitAll(t, processes, 20); late > 5 {
			t.Errorf("got %d late calls, want at most 5", late)
		}
	})
}

// The times are virtual, and each request takes none.
func TestOnlyRecentWritersGetATurnAndNoQueryWaits(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		bucket := newInstantFake()
		slowWrites := func(r *http.Request) (*http.Response, error) {
			if r.Method == http.MethodPut {
				time.Sleep(100 * time.Millisecond)
			}
			return bucket.Do(r)
		}
		waits := func(action func()) bool {
			began := time.Now()
			action()
			return time.Since(began) > 150*time.Millisecond
		}

		a, b := openCounter(t, kindOn(slowWrites, realSize)), openCounter(t, kindOn(slowWrites, realSize))
		a.number(t, "a1")
		b.number(t, "b1")
		assert.Equal(t, waits(func() { assert.Value(b.State(t.Context(), "k")) }), false)
		assert.Equal(t, waits(func() { b.number(t, "b2") }), true)

		time.Sleep(5 * time.Second)
		a.number(t, "a2")
		assert.Equal(t, waits(func() { a.number(t, "a3") }), false)
	})
}
