package expiry_test

import (
	"context"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/rowstore"
	"github.com/goferry/goferry/outbox/internal/expiry"
)

// The keys that are added during a run shift the pages of its listing.
func TestARunVisitsEachKeyOnce(t *testing.T) {
	onEachSort(t, func(t *testing.T, as func(*store) durable.Engine) {
		for keys := range 52 {
			for _, added := range [][]string{nil, {"!", "#"}} {
				s := newStore(keys, 1, 1)
				want := s.keys

				var seen []string
				assert.Value(expiry.Run(t.Context(), as(s), func(row rowstore.Row) (bool, error) {
					s.keys = slices.Concat(added, want)
					seen = append(seen, row.Key)
					return false, nil
				}))

				slices.Sort(seen)
				assert.EqualSlices(t, seen, want)
			}
		}
	})
}

// Each run has time for a third of the keys, in one page or in several.
func TestInterruptedRunsReachEveryKey(t *testing.T) {
	onEachSort(t, func(t *testing.T, as func(*store) durable.Engine) {
		for _, pageLen := range []int{10, 100} {
			s := newStore(60, 1, 1)
			s.pageLen = pageLen

			seen := map[string]bool{}
			for range 80 {
				night, end := context.WithCancel(t.Context())
				visited := 0
				_, err := expiry.Run(night, as(s), func(row rowstore.Row) (bool, error) {
					seen[row.Key] = true
					visited++
					if visited == 20 {
						end()
					}
					return false, nil
				})
				end()
				assert.ErrorIs(t, err, context.Canceled)
			}
			assert.Equal(t, len(seen), 60)
		}
	})
}

func TestASlowListingLeavesTimeToRemoveRows(t *testing.T) {
	onEachSort(t, func(t *testing.T, as func(*store) durable.Engine) {
		s := newStore(200, 1, 1)
		s.fault = func(method string, _ ...string) error {
			if method == "list" {
				time.Sleep(time.Second)
			}
			return nil
		}

		ctx, cancel := context.WithTimeout(t.Context(), 9500*time.Millisecond)
		defer cancel()

		removed, err := expiry.Run(ctx, as(s), allOld)
		assert.ErrorIs(t, err, context.DeadlineExceeded)
		assert.Equal(t, removed, 50)
	})
}

func TestADeadlineWithinTheFirstBatchStillRemovesRows(t *testing.T) {
	onEachSort(t, func(t *testing.T, as func(*store) durable.Engine) {
		s := newStore(100, 1, 1)
		s.pageLen = 1000

		ctx, cancel := context.WithTimeout(t.Context(), 20500*time.Millisecond)
		defer cancel()

		removed, err := expiry.Run(ctx, as(s), func(rowstore.Row) (bool, error) {
			time.Sleep(time.Second)
			return true, nil
		})
		assert.ErrorIs(t, err, context.DeadlineExceeded)
		assert.Equal(t, removed, 20)
	})
}

func TestRepliesAreBoundedInBytes(t *testing.T) {
	t.Parallel()

	for width, requests := range map[int]int{4000: 6, 40_000: 16, 400_000: 116, 500_000: 1116} {
		s := newStore(1000, 1, width)
		s.pageLen = 1000

		seen := 0
		assert.Value(expiry.Run(t.Context(), s, func(row rowstore.Row) (bool, error) {
			seen += len(row.Body)
			return false, nil
		}))

		assert.Equal(t, seen, 1000*width)
		assert.Equal(t, s.requests, requests+1) // The empty last page is listed twice.
		assert.Equal(t, s.largestReply <= 4<<20, true)
	}

	long := newStore(1, 100, 1<<20)
	assert.Equal(t, assert.Value(expiry.Run(t.Context(), long, allOld)), 100)
	assert.Equal(t, long.largestReply, 5<<20)
}

func TestTheJudgeSeesEachRowOnce(t *testing.T) {
	onEachSort(t, func(t *testing.T, as func(*store) durable.Engine) {
		for _, rows := range []int{1, 49, 50, 51, 551} {
			var last int
			removed, err := expiry.Run(t.Context(), as(newStore(1, rows, 1)), func(row rowstore.Row) (bool, error) {
				last++
				assert.Equal(t, row.ID, strconv.Itoa(last))
				return true, nil
			})

			assert.Must(t, err)
			assert.Equal(t, removed, rows)
		}
	})
}
