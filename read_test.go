package goferry_test

import (
	"fmt"
	"iter"
	"math"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/ferry"
)

func TestHistory(t *testing.T) {
	bubble(t, func(t *testing.T, db goferry.DB) {
		s, ctx := open(t, db, bank()), t.Context()
		deposit(t, []*Bank{s}, 1, 6)
		offsets := func(entries []Entry, err error) (all []int64) {
			wantErr(t, err, nil)
			for _, e := range entries {
				all = append(all, e.Offset)
			}
			return all
		}
		equal(t, offsets(s.History(ctx, "0", 0, 2)), []int64{0, 1})
		equal(t, offsets(s.History(ctx, "0", 4, math.MaxInt)), []int64{4, 5})
		equal(t, offsets(s.History(ctx, "0", goferry.End, 2)), nil)
		equal(t, offsets(s.HistoryBefore(ctx, "0", goferry.End, 2)), []int64{5, 4})
		equal(t, offsets(s.HistoryBefore(ctx, "0", 2, math.MaxInt)), []int64{1, 0})
		equal(t, offsets(s.HistoryBefore(ctx, "unused", goferry.End, 2)), nil)
		trim(t, s, "0", 3)
		equal(t, offsets(s.History(ctx, "0", 0, 2)), []int64{3, 4})
		equal(t, offsets(s.HistoryBefore(ctx, "0", 4, 2)), []int64{3})
		equal(t, offsets(s.HistoryBefore(ctx, "0", 2, 2)), nil)
		_, err := s.History(ctx, "0", 0, 0)
		wantErr(t, err, goferry.ErrInvalid)
	})
}

func TestFollow(t *testing.T) {
	bubble(t, func(t *testing.T, db goferry.DB) {
		s, other := open(t, db, bank()), open(t, db, bank())
		deposit(t, []*Bank{s}, 1, 300)
		offsets, ended := make(chan int64, 400), make(chan error, 1)
		go func() {
			for e, err := range s.Follow(t.Context(), "0", 1) {
				if offsets <- e.Offset; err != nil {
					ended <- err
				}
			}
		}()
		synctest.Wait()
		submit(t, s, "0", "local", Deposit{1}, nil)
		synctest.Wait()
		equal(t, len(offsets), 300)
		submit(t, other, "0", "remote", Deposit{1}, nil)
		for want := range int64(301) {
			equal(t, <-offsets, want+1)
		}
		wantErr(t, s.Close(t.Context()), nil)
		wantErr(t, <-ended, ferry.ErrClosed)

		trim(t, other, "0", 2)
		next, stop := iter.Pull2(other.Follow(t.Context(), "0", 1))
		defer stop()
		_, err, _ := next()
		wantErr(t, err, goferry.ErrTrimmed)
	})
}

func TestKeysComeInPages(t *testing.T) {
	bubble(t, func(t *testing.T, db goferry.DB) {
		s, want := open(t, db, bank()), []string{}
		for i := range 300 {
			key := fmt.Sprint(1000 + i)
			if submit(t, s, key, 1, Deposit{1}, nil); i%100 == 7 {
				wantErr(t, s.Delete(t.Context(), key), nil)
			} else {
				want = append(want, key)
			}
		}
		var got []string
		for key, err := range s.Keys(t.Context()) {
			wantErr(t, err, nil)
			got = append(got, key)
		}
		slices.Sort(got)
		equal(t, got, want)
		wantErr(t, firstError(s.Keys(t.Context())), nil) // It must stop when the loop does.
	})
}
