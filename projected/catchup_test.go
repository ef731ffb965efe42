package projected_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

type (
	shelfRows = []backends.At[string, int]
	shelfView = projected.LogView[*shelf, string, string, txLog]
)

// onEmptyShelf runs test in parallel and in virtual time.
func onEmptyShelf(t *testing.T, test func(t *testing.T, s *shelf)) {
	assert.InBubble(t, func(t *testing.T) { test(t, newShelf(t)) })
}

// timedView takes so long for each page and each row. It counts every delivery, so markOf reports
// duplicates.
func timedView(page, row time.Duration) shelfView {
	return projected.Tail("shelf", func(s *shelf, ctx context.Context, _ string, rows shelfRows) []error {
		time.Sleep(page)
		errs := make([]error, len(rows))
		for i, at := range rows {
			if errs[i] = schedule.Sleep(ctx, row); errs[i] == nil {
				s.mu.Lock()
				s.rows[at.Pos]++
				s.mu.Unlock()
			}
		}
		return errs
	})
}

// guardedView fails a whole page if guard does.
func guardedView(guard func(context.Context, shelfRows) error) shelfView {
	return projected.Tail("shelf", func(s *shelf, ctx context.Context, key string, rows shelfRows) []error {
		if err := guard(ctx, rows); err != nil {
			return slices.Repeat([]error{err}, len(rows))
		}
		return s.put(ctx, key, rows)
	})
}

// commitOnly commits entries to "k" without projecting them.
func (s *shelf) commitOnly(t *testing.T, from, to int) {
	t.Helper()
	mustCall(t, stock.Fold.Provide(s).Call, "k", postings(from, to))
}

func (s *shelf) sweeper(view shelfView) *projected.Sweeper[string, string] {
	return projected.NewSweeper(stockOn(view), s, view.PendingKeys)
}

// wantAfter waits, and checks the checkpoint and a part of its stall.
func (s *shelf) wantAfter(t *testing.T, wait time.Duration, shown int64, stall string) {
	t.Helper()
	pass(wait)
	if got := markOf(t, s, s); got.Shown != shown || got.Left > 0 || !strings.Contains(got.Stall, stall) || stall == "" && got.Stall != "" {
		t.Errorf("got %+v, want offset %d, nothing skipped, and the stall %q", got, shown, stall)
	}
}

func TestSlowViewSavesItsProgress(t *testing.T) {
	onEmptyShelf(t, func(t *testing.T, s *shelf) {
		s.commitOnly(t, 0, 300)
		sweep(t, s.sweeper(timedView(0, 250*time.Millisecond)))
		s.wantAfter(t, 80*time.Second, 300, "")
	})
}

func TestPagesShrinkUntilTheyFit(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]func(context.Context) error{
		"error": func(context.Context) error { return errors.New("statement timeout") },
		"hang":  func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() },
		"panic": func(context.Context) error { panic("too many") },
	} {
		for _, most := range []int{1, 10} {
			t.Run(fmt.Sprint(name, most), func(t *testing.T) {
				onEmptyShelf(t, func(t *testing.T, s *shelf) {
					s.commitOnly(t, 0, 12*most)
					defer sweep(t, s.sweeper(guardedView(func(ctx context.Context, rows shelfRows) error {
						if len(rows) > most {
							return fail(ctx)
						}
						return nil
					})))()
					s.wantAfter(t, 15*time.Minute, int64(12*most), "")
				})
			})
		}
	}
}

func TestPagesGrowAfterAnOutage(t *testing.T) {
	onEmptyShelf(t, func(t *testing.T, s *shelf) {
		s.commitOnly(t, 0, 800)
		var sizes []int
		defer sweep(t, s.sweeper(guardedView(func(_ context.Context, rows shelfRows) error {
			if sizes = append(sizes, len(rows)); len(sizes) <= 3 {
				return errors.New("down")
			}
			return nil
		})))()
		s.wantAfter(t, 0, 0, "down")
		s.wantAfter(t, time.Minute, 800, "")
		if want := []int{256, 1, 1, 1, 2, 4, 8, 16, 32, 64, 128, 256, 256, 33}; !slices.Equal(sizes, want) {
			t.Errorf("got pages of %v, want %v", sizes, want)
		}
	})
}

// Law RecordedSkips: a page of which nothing was written is no evidence against one of its rows.
func TestFailedPageSkipsNothing(t *testing.T) {
	onEmptyShelf(t, func(t *testing.T, s *shelf) {
		s.fail = func(row backends.At[string, int]) error { return []error{errRow, errors.New("down")}[row.Pos] }
		mustCall(t, stock.Provide(s).Call, "k", postings(0, 2))
		s.wantAfter(t, 0, 0, "")
	})
}

// olderBuild cannot decode the entry at offset 5.
type olderBuild struct{ ledger }

func (o olderBuild) Entries(ctx context.Context, key string, from, to int64) iter.Seq2[backends.At[string, int], error] {
	return func(yield func(backends.At[string, int], error) bool) {
		for at, err := range o.ledger.Entries(ctx, key, from, to) {
			if at.Pos == 5 {
				err = &backends.Error{Op: "entries", Class: backends.ErrRefused, Err: backends.ErrUndecodable}
			}
			if !yield(at, err) || err != nil {
				return
			}
		}
	}
}

func TestUndecodableEntryHoldsBackOnlyLaterOnes(t *testing.T) {
	onEmptyShelf(t, func(t *testing.T, s *shelf) {
		s.commitOnly(t, 0, 10)
		s.ledger = olderBuild{s.ledger}
		sweep(t, s.sweeper(onShelf))
		s.wantAfter(t, 0, 5, "cannot be decoded")
		s.wantAfter(t, time.Minute, 5, "cannot be decoded")
	})
}

func TestStrictViewWaitsForTheFailingEntry(t *testing.T) {
	onEmptyShelf(t, func(t *testing.T, s *shelf) {
		s.whole, s.fail = true, refuse(func(n int) bool { return n == 19 })
		s.commitOnly(t, 0, 30)
		sweeper := s.sweeper(onShelf.Strict())
		sweeper.Park = projected.Park{Tries: 1}
		sweep(t, sweeper)
		s.wantAfter(t, 5*time.Minute, 19, errRow.Error())
		if len(s.rows) != 19 {
			t.Errorf("got %d rows, want those before the failing one", len(s.rows))
		}
		s.failing(healthy)
		s.wantAfter(t, 2*time.Minute, 30, "")
	})
}

type dataException struct{}

func (dataException) Error() string    { return `invalid input: "ann@example.com"` }
func (dataException) SQLState() string { return "22P02" }

func TestStateViewStoresItsStallWithoutValues(t *testing.T) {
	onEmptyShelf(t, func(t *testing.T, s *shelf) {
		s.commitOnly(t, 0, 1)
		defer sweep(t, s.sweeper(projected.StateView("shelf", func(*shelf, context.Context, string, int, int64) error {
			return fmt.Errorf("upsert: %w", dataException{})
		})))()
		s.wantAfter(t, 0, 0, "upsert: database error, see the server log (SQLSTATE 22P02)")
	})
}

// olderStore ignores the Stall and the Age of a move.
type olderStore struct{ ledger }

func (o olderStore) Move(ctx context.Context, key string, read backends.Mark, move backends.Move) (backends.Mark, error) {
	move.Stall, move.Age = "", 0
	return o.ledger.Move(ctx, key, read, move)
}

func TestStallIsNoProgressForAnOlderStore(t *testing.T) {
	onEmptyShelf(t, func(t *testing.T, s *shelf) {
		s.ledger = olderStore{s.ledger}
		s.commitOnly(t, 0, 1)
		sweep(t, s.sweeper(guardedView(func(context.Context, shelfRows) error { return errors.New("down") })))
		time.Sleep(time.Minute)
		if lag, err := s.Lag(t.Context(), "shelf"); lag.Age != time.Minute || err != nil {
			t.Errorf("got %+v, %v, want an age of a minute", lag, err)
		}
	})
}

// Law StoredLag: both views advance all the time and never catch up, but only one falls behind.
func TestHealthUnderLoad(t *testing.T) {
	t.Parallel()
	for page, want := range map[time.Duration]error{150 * time.Millisecond: nil, 600 * time.Millisecond: projected.ErrLate} {
		t.Run(fmt.Sprint(page), func(t *testing.T) {
			onEmptyShelf(t, func(t *testing.T, s *shelf) {
				sweeper := s.sweeper(timedView(page, 0))
				sweep(t, sweeper)
				check := projected.Health(func(ctx context.Context) (backends.Lag, error) { return s.Lag(ctx, "shelf") }, 2*time.Second)
				for tick := range 150 {
					s.commitOnly(t, 100*tick, 100*tick+100)
					sweeper.Wake("k")
					time.Sleep(100 * time.Millisecond)
					if err := check(t.Context()); tick > 50 && (!errors.Is(err, want) || err != nil && !strings.Contains(err.Error(), "the backlog is")) {
						t.Fatalf("tick %d: got %v, want %v", tick, err, want)
					}
				}
			})
		})
	}
}

// An outage must not add a write to every call, even if the text of each error is different.
func TestOnlyTheSecondFailingCallRecordsAStall(t *testing.T) {
	onEmptyShelf(t, func(t *testing.T, s *shelf) {
		for n, want := range []string{"", "failure 1", "failure 1"} {
			s.failing(func(backends.At[string, int]) error { return fmt.Errorf("failure %d", n) })
			mustCall(t, stock.Provide(s).Call, "k", postings(n, n+1))
			s.wantAfter(t, 0, 0, want)
		}
	})
}
