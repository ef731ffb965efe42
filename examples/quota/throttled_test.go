package quota_test

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
)

// throttled is the cause of a refusal that asks for a pause.
type throttled struct{ after time.Duration }

func (t throttled) Error() string             { return "throttled" }
func (t throttled) RetryAfter() time.Duration { return t.after }

// tooManyRequests returns the error of a reply with the status 429.
func tooManyRequests(header http.Header) error {
	// A header that is missing or has a date gives 0, which leaves the pause to the pipeline's schedule.
	seconds, _ := strconv.Atoi(header.Get("Retry-After"))
	return &backends.Error{Class: backends.ErrRefused, Err: throttled{time.Duration(seconds) * time.Second}}
}

// rowByRow is a table whose store takes one request for each row.
type rowByRow struct {
	outbox.Table[int]
	insertOne func(ctx context.Context, key string, entry outbox.Entry[int]) error
}

// Insert stops at the first throttle, because each further request would be refused too, and may count against the quota.
func (r rowByRow) Insert(ctx context.Context, key string, entries []outbox.Entry[int]) []error {
	errs := make([]error, len(entries))
	var throttle error
	for i, entry := range entries {
		if throttle != nil {
			errs[i] = throttle // A nil error would say that the row is written.
			continue
		}

		errs[i] = r.insertOne(ctx, key, entry)
		if _, isThrottled := errors.AsType[throttled](errs[i]); isThrottled {
			throttle = errs[i]
		}
	}
	return errs
}

func TestThrottledRowsWaitForTheirPause(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		stored := outbox.InMemory[int]()
		quotaReturns := time.Now().Add(5 * time.Second)
		var sent []string
		table := rowByRow{stored, func(ctx context.Context, key string, entry outbox.Entry[int]) error {
			sent = append(sent, entry.ID)
			if time.Now().Before(quotaReturns) {
				return tooManyRequests(http.Header{"Retry-After": {"5"}})
			}
			return stored.Insert(ctx, key, []outbox.Entry[int]{entry})[0]
		}}

		count := func(n int, _ string) (int, int, error) { return n + 1, n, nil }
		call := outbox.New(func(id string) string { return id }, count, outbox.Config{}).Provide(table).Call

		steps := []struct {
			after     time.Duration
			ids, sent []string
			status    projected.Status
			pause     time.Duration
		}{
			{0, []string{"a", "b", "c"}, []string{"a"}, projected.Committed, 5 * time.Second},
			{time.Second, []string{"d"}, []string{"d"}, projected.Committed, 5 * time.Second},
			{5 * time.Second, []string{"e"}, []string{"a", "b", "c", "d", "e"}, projected.Projected, 0},
		}
		for _, step := range steps {
			time.Sleep(step.after)
			sent = nil
			outcomes, err := call(t.Context(), "key", step.ids)
			if err != nil {
				t.Fatal(err)
			}

			if !slices.Equal(sent, step.sent) {
				t.Errorf("%v: got requests for %v, want them for %v", step.ids, sent, step.sent)
			}
			for _, got := range outcomes {
				cause, _ := got.Cause()
				if got.Status != step.status || failure.After(cause) != step.pause {
					t.Errorf("%v: got %+v, want %v with a pause of %v", step.ids, got, step.status, step.pause)
				}
			}
		}
	})
}
