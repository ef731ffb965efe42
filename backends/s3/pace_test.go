package s3_test

import (
	"context"
	"iter"
	"slices"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

type totals = backends.ViewStore[string, int]

// embeddingStore is a wrapper that gets its PendingKeys from the store.
type embeddingStore struct{ totals }

// hidingTable is a wrapper through which only the five methods of a table are visible.
type hidingTable struct{ outbox.Table[int] }

// hidingEngine is a wrapper that hides the traits of an engine, which then stands for any other database.
type hidingEngine struct{ durable.Engine }

func totalsOn(engine durable.Engine) totals {
	return durable.New[string](engine, func(n int) int { return n })
}

// sweeperByHand returns a sweeper of store that scans with pendingKeys.
func sweeperByHand(store totals, pendingKeys func(totals, context.Context) iter.Seq2[string, error]) *projected.Sweeper[string, string] {
	step := backends.Step(func(n int, _ string) (int, int, bool) { return n + 1, n + 1, true })
	commit := fold.New[*backends.Error](func(id string) string { return id }, totals.Read, step, totals.Commit, schedule.Recurs(3))
	return projected.NewSweeper(projected.WholeRecord(commit, backends.Record[int].Pending, totals.Project), store, pendingKeys)
}

// sweeperOfListings returns a sweeper on engine whose scan forwards its context to each of listings.
func sweeperOfListings(engine durable.Engine, listings ...func(context.Context) iter.Seq2[string, error]) *projected.Sweeper[string, string] {
	return sweeperByHand(totalsOn(engine), func(_ totals, ctx context.Context) iter.Seq2[string, error] {
		return func(yield func(string, error) bool) {
			for _, listing := range listings {
				for key, err := range listing(ctx) {
					if !yield(key, err) {
						return
					}
				}
			}
		}
	})
}

func TestTheListingsOfAnIdleSweeperInTenMinutes(t *testing.T) {
	t.Parallel()
	type sweeper = *projected.Sweeper[string, string]

	tests := []struct {
		name        string
		least, most int
		on          func(durable.Engine) sweeper
	}{
		{"views", 9, 11, func(e durable.Engine) sweeper { return sweeperByHand(totalsOn(e), totals.PendingKeys) }},
		{"rows", 9, 11, func(e durable.Engine) sweeper {
			rows := durable.NewRows[string](e, slices.All[[]int], func(n int) int { return n })
			return sweeperOfListings(e, rows.PendingKeys)
		}},
		{"an embedding wrapper", 9, 11, func(e durable.Engine) sweeper {
			return sweeperByHand(embeddingStore{totalsOn(e)}, totals.PendingKeys)
		}},
		{"a forwarding wrapper", 9, 11, func(e durable.Engine) sweeper { return sweeperOfListings(e, totalsOn(e).PendingKeys) }},
		{"an outbox on a wrapped table", 9, 11, func(e durable.Engine) sweeper {
			step := func(n int, _ ticket) (int, int, error) { return n + 1, n + 1, nil }
			write := outbox.New(func(t ticket) string { return t.ID }, step, outbox.Config{})
			return outbox.NewSweeper(write, outbox.Table[int](hidingTable{outbox.OnEngine[int](e)}))
		}},
		{"merged with another database", 500, 750, func(e durable.Engine) sweeper {
			other := hidingEngine{kindOn(newInstantFake().Do, realSize)}
			return sweeperOfListings(e, totalsOn(e).PendingKeys, totalsOn(other).PendingKeys)
		}},
		{"with Every", 86, 86, func(e durable.Engine) sweeper {
			s := sweeperByHand(totalsOn(e), totals.PendingKeys)
			s.Every = schedule.Spaced(7 * time.Second)
			return s
		}},
	}

	for _, test := range tests {
		assert.RunInBubble(t, test.name, func(t *testing.T) {
			bucket := newInstantFake()
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
			defer cancel()

			assert.ErrorIs(t, test.on(kindOn(bucket.Do, realSize)).Run(ctx), context.DeadlineExceeded)

			got := bucket.TakeCounts()
			if got != (counts{List: got.List}) || int(got.List) < test.least || int(got.List) > test.most {
				t.Errorf("got %+v, want only %d to %d listings", got, test.least, test.most)
			}
		})
	}
}
