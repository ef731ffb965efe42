package expiry_test

import (
	"context"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/rowstore"
	"github.com/goferry/goferry/outbox/internal/expiry"
)

// countReads counts the requests for rows. Those for which fails returns true time out.
func countReads(s *store, fails func(read int) bool) *int {
	reads := 0
	s.fault = func(method string, _ ...string) error {
		if method != "rows" {
			return nil
		}

		reads++
		if fails(reads) {
			return errTimeout
		}
		return nil
	}
	return &reads
}

func never(int) bool { return false }

func TestKeysWithFewOldRowsShareTheirReads(t *testing.T) {
	t.Parallel()

	s := newStore(320, 60, 1)
	s.pageLen = 1000
	reads := countReads(s, never)

	removed, err := expiry.Run(t.Context(), firstPager{s}, func(row rowstore.Row) (bool, error) { return row.Seq <= 3, nil })
	assert.Must(t, err)
	assert.Equal(t, removed, 320*3)
	assert.Equal(t, *reads, 1+320/32)
}

func TestKeysGoOnAfterASharedPage(t *testing.T) {
	t.Parallel()

	for _, rows := range []int{49, 50, 51, 551} {
		last := map[string]int64{}
		removed, err := expiry.Run(t.Context(), firstPager{newStore(3, rows, 1)}, func(row rowstore.Row) (bool, error) {
			last[row.Key]++
			assert.Equal(t, row.Seq, last[row.Key])
			return true, nil
		})

		assert.Must(t, err)
		assert.Equal(t, removed, 3*rows)
	}
}

func TestAKeyWithAWideRowIsReadAlone(t *testing.T) {
	t.Parallel()

	const wide = 100_000
	s := newStore(32, 50, 2000)
	s.pageLen = 1000
	s.rows["0003"][0].Body = make([]byte, wide)
	s.rows["0007"][9].Body = make([]byte, wide)
	reads := countReads(s, never)

	seen := 0
	assert.Value(expiry.Run(t.Context(), firstPager{s}, func(row rowstore.Row) (bool, error) {
		seen += len(row.Body)
		return row.Seq < 20, nil
	}))

	assert.Equal(t, seen, (32*20-2)*2000+2*wide)
	assert.Equal(t, *reads, 1+1+2)
	assert.Equal(t, s.largestReply <= 4<<20, true)
}

func TestKeysAreReadAloneAfterASharedPageHasFailed(t *testing.T) {
	t.Parallel()

	recovering := newStore(9, 2, 1)
	countReads(recovering, func(read int) bool { return read == 2 })
	assert.Equal(t, assert.Value(expiry.Run(t.Context(), firstPager{recovering}, allOld)), 18)

	down := newStore(9, 2, 1)
	reads := countReads(down, func(read int) bool { return read >= 2 })
	assert.ErrorIs(t, assert.Err(expiry.Run(t.Context(), firstPager{down}, allOld)), errTimeout)
	assert.Equal(t, *reads, 1+1+5)
}

func TestShortKeysShareTheirReadsWithoutTheIndex(t *testing.T) {
	t.Parallel()

	s := newStore(320, 50, 1)
	s.pageLen = 1000
	s.rows["0001"] = nil
	s.rows["0002"][9].Body = make([]byte, 100_000)
	s.rows["0003"] = append(s.rows["0003"], rowstore.Row{Key: "0003", ID: "51", Seq: 51, Body: []byte("0")})
	reads := countReads(s, never)

	isOld := func(row rowstore.Row) (bool, error) { return row.Seq <= 20, nil }
	assert.Equal(t, assert.Value(expiry.Run(t.Context(), unindexedFirstPager{firstPager{s}}, isOld)), 319*20)
	assert.Equal(t, *reads, 320/32+2) // The wide key and the long one are read alone.
}

func TestShortKeysAreReadAloneAfterTheirRequestHasFailed(t *testing.T) {
	t.Parallel()

	s := newStore(32, 2, 1)
	s.pageLen = 1000
	reads := countReads(s, func(read int) bool { return read == 1 })

	assert.Equal(t, assert.Value(expiry.Run(t.Context(), unindexedFirstPager{firstPager{s}}, allOld)), 64)
	assert.Equal(t, *reads, 1+32)
}

// The judge needs 16 seconds for the keys of one shared read.
func TestASlowJudgeOfSharedPagesStillRemovesRows(t *testing.T) {
	t.Parallel()

	for _, name := range []string{"FirstPager", "ShortKeys"} {
		assert.RunInBubble(t, name, func(t *testing.T) {
			s := newStore(100, 5, 1)
			s.pageLen = 1000

			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()

			removed, err := expiry.Run(ctx, sorts[name](s), func(rowstore.Row) (bool, error) {
				time.Sleep(100 * time.Millisecond)
				return true, nil
			})
			assert.ErrorIs(t, err, context.DeadlineExceeded)

			if removed < 75 {
				t.Errorf("got %d removed rows, want at least 75 of the 100 that the judge has time for", removed)
			}
		})
	}
}
