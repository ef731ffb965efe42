package s3_test

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/s3"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/fakebucket"
)

// refusal is a reply with an error and one further header.
func refusal(status int, code, header, value string) *http.Response {
	reply := fakebucket.Refusal(status, code)
	reply.Header.Set("Date", time.Now().UTC().Format(http.TimeFormat))
	reply.Header.Set(header, value)
	return reply
}

// refusingFor answers with refuse until so much time has passed, and counts those answers.
func refusingFor(outage time.Duration, bucket *fakebucket.Bucket, refuse func() *http.Response) (fakebucket.Func, *atomic.Int64) {
	var refusals atomic.Int64
	end := time.Now().Add(outage)

	return func(r *http.Request) (*http.Response, error) {
		if !time.Now().Before(end) {
			return bucket.Do(r)
		}
		refusals.Add(1)
		return refuse(), nil
	}, &refusals
}

func TestAClockThatTheSDKCorrectsFailsNothing(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		bucket := newFake()

		db := open(t, fakeClient(func(r *http.Request) (*http.Response, error) {
			now := time.Now().Add(20 * time.Minute)
			signed := assert.Value(time.Parse("20060102T150405Z", r.Header.Get("X-Amz-Date")))

			reply := fakebucket.Refusal(http.StatusForbidden, "RequestTimeTooSkewed")
			if now.Sub(signed).Abs() < 15*time.Minute {
				reply = assert.Value(bucket.Do(r))
			}
			reply.Header.Set("Date", now.UTC().Format(http.TimeFormat))
			return reply, nil
		}), s3.Config{})

		assert.Equal(t, assert.Value(openCounter(t, db.Kind("test")).try("k", "a")), 1)
	})
}

func TestAnExpiredTokenIsTriedTwice(t *testing.T) {
	for expired, wantsSuccess := range map[int]bool{1: true, 2: false} {
		assert.RunInBubble(t, fmt.Sprint(expired), func(t *testing.T) {
			bucket, requests := newFake(), 0
			engine := kindOn(func(r *http.Request) (*http.Response, error) {
				requests++
				if requests <= expired {
					return fakebucket.Refusal(http.StatusBadRequest, "ExpiredToken"), nil
				}
				return bucket.Do(r)
			}, realSize)

			_, err := engine.Read(t.Context(), "k")
			assert.Equal(t, err == nil, wantsSuccess)
			assert.Equal(t, requests, 2)
		})
	}
}

func TestAnotherRegionIsNamed(t *testing.T) {
	t.Parallel()
	const hint = `the bucket is in the region "eu-north-1", but the client has "us-east-1"`

	tests := map[string]struct {
		status int
		region string
		hints  bool
	}{
		"PermanentRedirect":            {http.StatusMovedPermanently, "eu-north-1", true},
		"TemporaryRedirect":            {http.StatusTemporaryRedirect, "eu-north-1", true},
		"AuthorizationHeaderMalformed": {http.StatusBadRequest, "eu-north-1", true},
		"InvalidRequest":               {http.StatusBadRequest, "us-east-1", false},
		"AccessDenied":                 {http.StatusForbidden, "eu-north-1", false},
	}
	for code, test := range tests {
		err := tryOpen(t, func(*http.Request) (*http.Response, error) {
			return refusal(test.status, code, "X-Amz-Bucket-Region", test.region), nil
		}, s3.Config{})

		assert.ErrorContains(t, err, code)
		if test.hints {
			assert.ErrorContains(t, err, hint)
		} else {
			assert.NotContains(t, err.Error(), "region")
		}
	}
}

func TestNoRequestIsSentBeforeTheEndOfARetryAfter(t *testing.T) {
	statuses := map[string]int{
		"SlowDown":           http.StatusServiceUnavailable,
		"ServiceUnavailable": http.StatusServiceUnavailable,
		"TooManyRequests":    http.StatusTooManyRequests,
	}
	forms := map[string]func(time.Duration) string{
		"seconds": func(pause time.Duration) string { return fmt.Sprint(pause.Seconds()) },
		"date":    func(pause time.Duration) string { return time.Now().Add(pause).UTC().Format(http.TimeFormat) },
	}

	for code, status := range statuses {
		for form, write := range forms {
			for _, pause := range []time.Duration{time.Second, 4 * time.Second, 59 * time.Second} {
				assert.RunInBubble(t, fmt.Sprint(code, "/", form, "/", pause), func(t *testing.T) {
					server, refusals := refusingFor(pause, newFake(), func() *http.Response {
						return refusal(status, code, "Retry-After", write(pause))
					})

					assert.NoError(t, assert.Err(kindOn(server, realSize).Read(t.Context(), "k")))
					assert.Equal(t, refusals.Load(), 1)
				})
			}
		}
	}
}

// The error asks for a pause only if the server has, and only for one that the store obeys too.
func TestThePauseOfAnError(t *testing.T) {
	tests := []struct {
		status       int
		code, header string
		want         time.Duration
	}{
		{http.StatusForbidden, "AccessDenied", "", 0},
		{http.StatusServiceUnavailable, "SlowDown", "", 0},
		{http.StatusServiceUnavailable, "SlowDown", "7", 7 * time.Second},
		{http.StatusServiceUnavailable, "SlowDown", "60", 0},
		{http.StatusServiceUnavailable, "SlowDown", "-1", 0},
		{http.StatusServiceUnavailable, "SlowDown", "soon", 0},
		{http.StatusServiceUnavailable, "SlowDown", "99999999999999999999", 0},
		{http.StatusServiceUnavailable, "SlowDown", "Mon, 01 Jan 1990 00:00:00 GMT", 0},
	}
	for _, test := range tests {
		assert.RunInBubble(t, test.code+"/"+test.header, func(t *testing.T) {
			engine := kindOn(func(*http.Request) (*http.Response, error) {
				return refusal(test.status, test.code, "Retry-After", test.header), nil
			}, realSize)

			_, err := engine.Read(t.Context(), "k")
			assert.ErrorContains(t, err, test.code)
			assert.Equal(t, failure.After(err), test.want)
		})
	}
}

// MinIO asks for a minute with each refusal, also while it restarts.
func TestAShortOutageOfMinIOFailsNoInput(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		server, _ := refusingFor(3*time.Second, newFake(), func() *http.Response {
			return refusal(http.StatusServiceUnavailable, "XMinioServerNotInitialized", "Retry-After", "60")
		})

		got, err := openCounter(t, kindOn(server, realSize)).try("k", "a")
		assert.NoError(t, err)
		assert.Equal(t, got, 1)
	})
}

// 50 keys get 75 inputs a second, on a server that takes ten writes a second. Unless the lanes slow down, over half fail.
func TestTheLanesSlowDownForABusyMinIO(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		const inputs = 900
		bucket := newFake()
		bucket.SetFaults(fakebucket.Faults{PutsPerSecond: 10})

		c := openCounter(t, kindOn(func(r *http.Request) (*http.Response, error) {
			reply, err := bucket.Do(r)
			if err == nil && reply.StatusCode == http.StatusServiceUnavailable {
				reply = refusal(http.StatusTooManyRequests, "TooManyRequests", "X-RateLimit-Remaining", "0")
				reply.Header.Set("Retry-After", "60")
			}
			return reply, err
		}, realSize))

		var callers sync.WaitGroup
		var failures atomic.Int64
		for n := range inputs {
			time.Sleep(time.Second / 75)

			callers.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
				defer cancel()

				if _, err := c.Submit(ctx, ticket{fmt.Sprint(n % 50), fmt.Sprint(n)}); err != nil {
					failures.Add(1)
				}
			})
		}
		callers.Wait()

		refused := bucket.TakeCounts().Throttled
		t.Logf("%d inputs have failed, and %d requests were refused", failures.Load(), refused)
		if failures.Load() > inputs/10 || refused > 2*inputs {
			t.Fail()
		}
	})
}
