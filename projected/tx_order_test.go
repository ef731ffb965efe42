package projected_test

import (
	"context"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
)

var strictByDefault = projected.InTx("shelf", (*shelf).show)

func isFirst(n int) bool { return n == 0 }

// statusOfCall submits the posting n to the key "k".
func (s *shelf) statusOfCall(t *testing.T, view projected.LogView[*shelf, string, string, txLog], n int) projected.Status {
	t.Helper()
	return assert.Value(stockOn(view).Provide(s).Call(t.Context(), "k", postings(n, n+1)))[0].Status
}

// A view of an order's latest status would otherwise end at "paid", after it has shown "shipped".
func TestInTxWritesNoEntryAheadOfAFailedOne(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var written []int
		view := projected.InTx("shelf", func(s *shelf, ctx context.Context, tx *[]int64, key string, rows []backends.At[string, int]) error {
			if err := s.show(ctx, tx, key, rows); err != nil {
				return err
			}
			for _, row := range rows {
				written = append(written, row.Entry)
			}
			return nil
		})

		s := newShelf(t)
		s.fail = refuse(isFirst)
		assert.Equal(t, s.statusOfCall(t, view, 0), projected.Committed)
		assert.Equal(t, s.statusOfCall(t, view, 1), projected.Committed)
		assert.Equal(t, len(written), 0)
		assert.Contains(t, markOf(t, s, s).Stall, errRow.Error())

		s.fail = healthy
		assert.NoError(t, assert.Err(stockOn(view).Provide(s).Resume(t.Context(), "k")))
		assert.EqualSlices(t, written, []int{0, 1})
		assert.Equal(t, markOf(t, s, s).Behind, false)
	})
}

func TestSkippingLetsLaterEntriesPass(t *testing.T) {
	t.Parallel()
	for name, view := range map[string]projected.LogView[*shelf, string, string, txLog]{
		"InTx":          strictByDefault.Skipping(),
		"a strict Tail": onShelf.Strict().Skipping(),
	} {
		assert.RunInBubble(t, name, func(t *testing.T) {
			s := newShelf(t)
			s.fail = refuse(isFirst)

			assert.Equal(t, s.statusOfCall(t, view, 0), projected.Committed)
			assert.Equal(t, s.statusOfCall(t, view, 1), projected.Projected)
			assert.EqualSlices(t, slices.Collect(maps.Keys(s.rows)), []int64{1})
		})
	}
}

// An earlier build has skipped the entry.
func TestInTxStillRetriesWhatWasSkippedBefore(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s := newShelf(t)
		s.fail = refuse(isFirst)
		s.statusOfCall(t, strictByDefault.Skipping(), 0)

		assert.Equal(t, s.statusOfCall(t, strictByDefault, 1), projected.Projected)
		assert.Equal(t, s.statusOfCall(t, strictByDefault, 0), projected.Committed)

		s.fail = healthy
		time.Sleep(time.Minute)
		assert.NoError(t, assert.Err(stockOn(strictByDefault).Provide(s).Resume(t.Context(), "k")))
		assert.Equal(t, maps.Equal(s.rows, map[int64]int{0: 1, 1: 1}), true)
		assert.Equal(t, markOf(t, s, s).Behind, false)
	})
}
