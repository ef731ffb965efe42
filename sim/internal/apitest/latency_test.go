package apitest_test

import (
	"context"
	"iter"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/schedule"
)

// handingOver is the name of the subtest that holds up ReadFor.
const handingOver = "at_once:_a_duplicate_is_found_while_its_row_is_being_written"

// advisedLatency is that of the manual.
const advisedLatency = 100 * time.Microsecond

func sendAfter(latency time.Duration) func(context.Context, func()) error {
	return func(ctx context.Context, apply func()) error {
		if err := schedule.Sleep(ctx, latency); err != nil {
			return err
		}
		apply()
		return nil
	}
}

// withLaggingListing returns the test of a checkpointed store whose listing still has a key for a while.
func withLaggingListing(v variant) func(*testing.T) {
	return func(t *testing.T) {
		kit := v.kit()
		kit.Checkpointed, kit.PendingKeys = true, rostersLaggingBy(10*time.Second)
		kit.Test(t)
	}
}

func TestLatencyHidesNoMistake(t *testing.T) {
	t.Parallel()

	comparesRecord := variant{project: thenClear(overwriteIfLatest), send: sendAfter(advisedLatency)}
	for name, test := range map[string]struct {
		run  func(*testing.T)
		part string
	}{
		"a view without a condition":    {secondObject{variant: comparesRecord}.test, overtaking},
		"that view and a listing's lag": {withLaggingListing(comparesRecord), overtaking},
		"rows that are read first":      {dropping{rowsFirst: true, latency: advisedLatency}.kit().Test, handingOver},
	} {
		t.Run(name, func(t *testing.T) {
			if os.Getenv(isFailing) != "" {
				test.run(t)
				return
			}

			t.Parallel()
			law := strings.ReplaceAll(strings.TrimPrefix(test.part, "at_once:_"), "_", " ")
			mustGoRed(t, t.Name(), test.part, law, isFailing+"=1")
		})
	}
}

func TestASlowFakeIsNotHeldUpInRealTime(t *testing.T) {
	t.Parallel()
	if os.Getenv(isFailing) != "" {
		secondObject{variant: variant{project: projectWhole, send: sendInBubbleAfter(t, time.Second)}}.test(t)
		return
	}

	said := mustReport(t, t.Name(), overtaking, isFailing+"=1")
	assert.Matches(t, said, `hold-ups in a fake with latency +"a late projection leaves a newer view as it is" would take too long`)
}

// sendInBubbleAfter is sendAfter, but fails the test if it is used in real time.
func sendInBubbleAfter(t *testing.T, latency time.Duration) func(context.Context, func()) error {
	began := time.Now()
	return func(ctx context.Context, apply func()) error {
		if time.Now().After(began) { // The clock of a bubble starts in the past.
			t.Error("a request was made in real time")
			return sendUnlessEnded(ctx, apply)
		}
		return sendAfter(latency)(ctx, apply)
	}
}

// rostersLaggingBy returns a listing that has each key for so long after it has first seen it. That suits a subtest which lists
// a key only when it is no longer pending.
func rostersLaggingBy(lag time.Duration) func(*bucket, context.Context) iter.Seq2[string, error] {
	var firstSeen sync.Map
	return func(b *bucket, ctx context.Context) iter.Seq2[string, error] {
		return func(yield func(string, error) bool) {
			records, err := b.List(ctx, "records")
			if err != nil {
				yield("", err)
			}

			for key := range records {
				since, _ := firstSeen.LoadOrStore(key, time.Now())
				if time.Since(since.(time.Time)) < lag && !yield(key, nil) {
					return
				}
			}
		}
	}
}
