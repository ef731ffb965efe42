package storetest

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// Tables are what a database has for [InTx]: logs, and a table of the user's, which takes a row as
// often as it is given it.
type Tables[Tx any] struct {
	Kind func(name string) durable.Kind
	// Insert adds the identity of an entry to the rows of key.
	Insert func(tx Tx, ctx context.Context, key, id string) error
	// Fail runs a statement that fails.
	Fail func(tx Tx, ctx context.Context)
	// Remove removes the rows of an entry.
	Remove func(t *testing.T, key, id string)
	// Rows returns the identities of key, in the order of their insertion.
	Rows func(t *testing.T, key string) []string
	// Transactions returns how many there were.
	Transactions func() uint64
}

// Rebuild audits the rows of key with audit.Entries, repairs them, and returns how many are still wrong. The caller of
// [InTx] supplies it, because package audit would make every user of this package compile the service.
type Rebuild[R any] func(
	ctx context.Context, store R, view projected.LogView[R, string, string, LedgerLog],
	find func(R, context.Context, string, []backends.At[string, Entry]) (map[string]bool, error), key string,
) (wrong int, err error)

// till is a store of logs with a view in a table.
type till[Tx any] struct {
	*durable.LogStore[string, int, string, Entry]
	tables  Tables[Tx]
	rebuild Rebuild[*till[Tx]]
	refuse  atomic.Pointer[func(id string) error] // What becomes of a row that was written.
	fails   atomic.Bool                           // Whether a statement fails, of which show says nothing.
}

func (s *till[Tx]) refusing(refuse func(id string) error) { s.refuse.Store(&refuse) }

func (s *till[Tx]) show(ctx context.Context, tx Tx, key string, rows []backends.At[string, Entry]) error {
	if s.fails.Load() {
		defer s.tables.Fail(tx, ctx)
	}
	for _, row := range rows {
		if err := s.tables.Insert(tx, ctx, key, row.ID); err != nil {
			return err
		}
		if err := (*s.refuse.Load())(row.ID); err != nil {
			return err
		}
	}
	return nil
}

// accept refuses no row.
func accept(string) error { return nil }

type provided = projected.Provided[*backends.Error, string, Entry, string, int]

// InTx checks laws ExactlyOnceInTx, JointCheckpoints and RecordedSkips. It has views that are written in
// the transactions of a store, in a table that would show every row that is written twice.
func InTx[Tx any](t *testing.T, tables Tables[Tx], rebuild Rebuild[*till[Tx]]) {
	view := projected.InTx("rows", (*till[Tx]).show).Skipping()
	write := projected.OnLogs(Entry.Ident,
		func(sum int, e Entry, _ int64) (int, Entry, int, bool) { return sum + e.N, e, sum + e.N, true },
		func(backends.At[string, Entry]) int { return -1 },
		schedule.Exponential(time.Millisecond).Capped(20*time.Millisecond).Jittered(), view)
	for name, check := range map[string]func(t *testing.T, s *till[Tx], write provided){
		"one transaction":       oneTransaction[Tx],
		"joined":                joinedViews[Tx],
		"only current views":    onlyCurrentViews[Tx],
		"refused for now":       refusedForNow[Tx],
		"refused for good":      refusedForGood[Tx],
		"slow view":             slowTx[Tx],
		"strict view":           strictTx[Tx],
		"mutating view":         mutatingTx[Tx],
		"repaired under load":   repairedUnderLoad[Tx],
		"ignored failure":       ignoredFailure[Tx],
		"several at once":       severalShow[Tx],
		"what was there before": shownLate[Tx],
		"what was lost":         shownAgain[Tx],
	} {
		t.Run(name, func(t *testing.T) {
			s := &till[Tx]{LogStore: durable.NewLog[string, int, string, Entry](tables.Kind(fmt.Sprintf("%x", name))), tables: tables, rebuild: rebuild}
			s.refusing(accept)
			if name != "what was there before" {
				mustRegister(t, s, "rows")
			}
			check(t, s, write.Provide(s))
		})
	}
}

// inputs returns an entry for each number.
func inputs(numbers ...int) []Entry {
	all := make([]Entry, len(numbers))
	for i, n := range numbers {
		all[i] = Entry{ID: fmt.Sprint("e", n), N: n}
	}
	return all
}

// wantProjected calls write, and wants so many of the inputs to be projected.
func wantProjected(t *testing.T, write provided, key string, shown int, batch ...Entry) {
	t.Helper()
	outcomes, err := write.Call(t.Context(), key, batch)
	if err != nil {
		t.Fatalf("%s: %v", key, err)
	}
	for i, o := range outcomes {
		if (o.Status == projected.Projected) != (i < shown) {
			t.Errorf("%s, entry %s: got %v, %v, want the first %d projected", key, batch[i].ID, o.Status, o.Err, shown)
		}
	}
}

func (s *till[Tx]) wantRows(t *testing.T, key string, numbers ...int) {
	t.Helper()
	var want []string
	for _, e := range inputs(numbers...) {
		want = append(want, e.ID)
	}
	if got := s.tables.Rows(t, key); !slices.Equal(got, want) {
		t.Errorf("rows of %s: got %v, want %v", key, got, want)
	}
}

// oneTransaction: a commit and its rows are one, also for a new key.
func oneTransaction[Tx any](t *testing.T, s *till[Tx], write provided) {
	before := s.tables.Transactions()
	wantProjected(t, write, "one", 2, inputs(1, 2)...)
	wantProjected(t, write, "one", 2, inputs(3, 4)...)
	wantProjected(t, write, "one", 1, inputs(3)...)
	assert.Equal(t, s.tables.Transactions()-before, 2)
	s.wantRows(t, "one", 1, 2, 3, 4)
}

// refusedForNow has the view fail when its rows are written: the entries are committed without
// them, and the rows are there once when it has recovered.
func refusedForNow[Tx any](t *testing.T, s *till[Tx], write provided) {
	down := errors.New("down")
	wantProjected(t, write, "now", 1, inputs(1)...)
	s.refusing(func(string) error { return down })
	outcomes, err := write.Call(t.Context(), "now", inputs(2, 3))
	if err != nil || outcomes[0].Status != projected.Committed || !errors.Is(outcomes[0].Err, down) {
		t.Errorf("got %+v, %v, want them committed, and the cause", outcomes, err)
	}
	s.wantRows(t, "now", 1)
	s.refusing(accept)
	wantProjected(t, write, "now", 1, inputs(4)...)
	s.wantRows(t, "now", 1, 2, 3, 4)
}

// refusedForGood has one entry that the view does not take: it is left out, and later commits show
// their entries themselves. When sweepers try it again, its row and the end of that are one.
func refusedForGood[Tx any](t *testing.T, s *till[Tx], write provided) {
	for what, refuse := range map[string]func() error{
		"error":  func() error { return failure.New("never") },
		"panic":  func() error { panic("never") },
		"goexit": func() error { runtime.Goexit(); return nil },
	} {
		s.refusing(func(id string) error {
			if id == "e19" {
				return refuse()
			}
			return nil
		})
		wantProjected(t, write, what, 19, inputs(numbers(0, 20)...)...)
		before := s.tables.Transactions()
		wantProjected(t, write, what, 1, inputs(20)...)
		if got := s.tables.Transactions() - before; got != 1 {
			t.Errorf("%s: got %d transactions of a commit after an entry that was left out, want 1", what, got)
		}
		if left := s.tryAgain(t, write, what); len(left) != 1 || left[0].Pos != 19 || left[0].Tries < 2 {
			t.Errorf("%s: got %v left out, want one that was tried again", what, left)
		}
		s.wantRows(t, what, append(numbers(0, 19), 20)...)
		s.refusing(accept)
		if left := s.tryAgain(t, write, what); len(left) > 0 {
			t.Errorf("%s: got %v left out, want nothing", what, left)
		}
		s.wantRows(t, what, append(numbers(0, 19), 20, 19)...)
	}
}

// tryAgain has some sweepers at once try what was left out, as if that were long ago, and returns
// what still is.
func (s *till[Tx]) tryAgain(t *testing.T, write provided, key string) []backends.Left {
	t.Helper()
	left := func() []backends.Left {
		all, err := s.Left(t.Context(), key, "rows")
		assert.Must(t, err)
		return all
	}
	mark, _ := mustRead(t, s, key).Mark("rows")
	old := left()
	for i := range old {
		old[i].Since = old[i].Since.Add(-24 * time.Hour)
	}
	assert.Must(t, assert.Err(s.Move(t.Context(), key, mark, backends.Move{Shown: mark.Shown, Left: old})))
	var sweepers sync.WaitGroup
	for range 4 {
		sweepers.Go(func() { write.Resume(t.Context(), key) }) // What it could not show is left.
	}
	sweepers.Wait()
	return left()
}

// ignoredFailure has a view that ignores the failure of a statement, after which nobody knows what
// is left of the transaction.
func ignoredFailure[Tx any](t *testing.T, s *till[Tx], write provided) {
	s.fails.Store(true)
	wantProjected(t, write, "ignored", 0, inputs(1, 2)...)
	s.wantRows(t, "ignored")
	s.fails.Store(false)
	wantProjected(t, write, "ignored", 1, inputs(3)...)
	s.wantRows(t, "ignored", 1, 2, 3)
}

// severalShow has calls and visits for one key at once. Some rows are refused, each of them once.
func severalShow[Tx any](t *testing.T, s *till[Tx], write provided) {
	const writers, each = 4, 20
	var rows atomic.Int64
	var refused sync.Map
	s.refusing(func(id string) error {
		if rows.Add(1)%3 > 0 {
			return nil
		}
		if _, before := refused.LoadOrStore(id, true); before {
			return nil
		}
		return errors.New("not now")
	})
	var all sync.WaitGroup
	for w := range writers {
		all.Go(func() {
			for n := range each {
				if _, err := write.Call(t.Context(), "several", inputs(w*each+n)); err != nil {
					t.Errorf("call: %v", err)
				}
				write.Resume(t.Context(), "several") // What it leaves is finished below.
			}
		})
	}
	all.Wait()
	s.refusing(accept)
	if left, err := write.Resume(t.Context(), "several"); len(left) > 0 || err != nil {
		t.Errorf("got %v, %v, want nothing left", left, err)
	}
	var committed []string
	for at, err := range s.Entries(t.Context(), "several", 0, writers*each+1) {
		assert.Must(t, err)
		committed = append(committed, at.ID)
	}
	if got := s.tables.Rows(t, "several"); len(got) != writers*each || !slices.Equal(got, committed) {
		t.Errorf("got %d rows %v, want %d, those of the entries %v", len(got), got, writers*each, committed)
	}
}

// shownLate has a view that is registered when there are more entries than it is given at once.
func shownLate[Tx any](t *testing.T, s *till[Tx], write provided) {
	mustPost(t, s, "late", LedgerLog{}, numbers(0, 600)...)
	mustRegister(t, s, "rows")
	wantProjected(t, write, "late", 1, inputs(600)...)
	s.wantRows(t, "late", numbers(0, 601)...)
}

// shownAgain loses rows. While a process looks for them to write them again, another one does, and an
// entry is committed. No row is there twice.
func shownAgain[Tx any](t *testing.T, s *till[Tx], write provided) {
	wantProjected(t, write, "k", 4, inputs(1, 2, 3, 4)...)
	s.tables.Remove(t, "k", "e2")
	s.tables.Remove(t, "k", "e3")
	var rebuild func()
	looks := 0
	find := func(s *till[Tx], _ context.Context, key string, entries []backends.At[string, Entry]) (map[string]bool, error) {
		found := map[string]bool{}
		for _, id := range s.tables.Rows(t, key) {
			found[id] = true
		}
		if looks++; looks == 2 { // The first look was for the comparison.
			rebuild()
			wantProjected(t, write, "k", 1, inputs(5)...)
		}
		return found, nil
	}
	view := projected.InTx("rows", (*till[Tx]).show)
	rebuild = func() {
		assert.NoError(t, assert.Err(s.rebuild(t.Context(), s, view, find, "k")))
	}
	rebuild()
	s.wantRows(t, "k", 1, 4, 2, 3, 5)
}
