package projected_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// shelf is a store of logs with a view that refuses rows.
type shelf struct {
	ledger
	mu   sync.Mutex
	rows map[int64]int                            // guarded by mu; how often each was added, by place
	fail func(row backends.At[string, int]) error // guarded by mu
	// whole says that a put writes all of its rows or none, as one statement does.
	whole bool

	transactions []string      // guarded by mu; "commit" or "move" for each that has begun
	added        []int64       // guarded by mu; the places of the rows that transactions have added, in order
	rowTakes     time.Duration // in a transaction
}

func (s *shelf) put(_ context.Context, _ string, rows []backends.At[string, int]) []error {
	s.mu.Lock()
	defer s.mu.Unlock()
	errs := make([]error, len(rows))
	for i, row := range rows {
		errs[i] = s.fail(row)
	}
	if err := errors.Join(errs...); s.whole && err != nil {
		for i := range errs {
			errs[i] = err
		}
	}
	for i, row := range rows {
		if errs[i] == nil {
			s.rows[row.Pos] = 1
		}
	}
	return errs
}

// within runs view in a transaction, which adds rows if do succeeds.
func (s *shelf) within(ctx context.Context, op string, view backends.TxView, do func() error) error {
	s.mu.Lock()
	s.transactions = append(s.transactions, op)
	s.mu.Unlock()

	var added []int64
	if err := view.Write(ctx, backends.TxArgs{Tx: &added}); err != nil {
		return &backends.Error{Op: "write", Class: backends.ErrRefused, Err: err}
	}
	if err := do(); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.added = append(s.added, added...)
	for _, pos := range added {
		s.rows[pos]++
	}
	return nil
}

func (s *shelf) CommitWith(ctx context.Context, key string, read, next txLog, views []backends.TxView) (stored txLog, err error) {
	err = s.within(ctx, "commit", views[0], func() error {
		if stored, err = s.Commit(ctx, key, read, next); err != nil {
			return err
		}
		mark, _ := stored.Mark(views[0].Name)
		mark, err = s.Move(ctx, key, mark, backends.Move{Shown: stored.Len})
		stored = stored.Stored(stored.Fence, []backends.Mark{mark})
		return err
	})
	return stored, err
}

func (s *shelf) MoveWith(ctx context.Context, key string, read backends.Mark, next backends.Move, view backends.TxView) (moved backends.Mark, err error) {
	err = s.within(ctx, "move", view, func() error {
		moved, err = s.Move(ctx, key, read, next)
		return err
	})
	return moved, err
}

func (s *shelf) show(ctx context.Context, tx *[]int64, _ string, rows []backends.At[string, int]) error {
	if s.rowTakes > 0 {
		if err := schedule.Sleep(ctx, s.rowTakes*time.Duration(len(rows))); err != nil {
			return err
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	for _, row := range rows {
		if err := s.fail(row); err != nil {
			return err
		}
		*tx = append(*tx, row.Pos)
	}
	return nil
}

func (s *shelf) failing(fail func(row backends.At[string, int]) error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fail = fail
}

func healthy(backends.At[string, int]) error { return nil }

var (
	onShelf = projected.Tail("shelf", (*shelf).put)
	stock   = stockOn(onShelf)
	inTx    = stockOn(projected.InTx("shelf", (*shelf).show).Skipping())
)

func stockOn(view projected.LogView[*shelf, string, string, txLog]) projected.ProjectedWrite[*shelf, *backends.Error, string, posting, string, txLog, int] {
	return summing(2, view)
}

func newShelf(t *testing.T) *shelf {
	s := &shelf{ledger: memory.NewLogOf[ledger](), rows: map[int64]int{}, fail: healthy}
	assert.Must(t, onShelf.Register(s, t.Context()))
	return s
}

// postings are entries from one number to before another, each of its own number.
func postings(from, to int) (all []posting) {
	for n := from; n < to; n++ {
		all = append(all, posting{fmt.Sprint(n), n})
	}
	return all
}

// markOf returns the mark of the view, after it has checked that each entry before it is either on
// the shelf or left out.
func markOf(t *testing.T, store ledger, s *shelf) backends.Mark {
	t.Helper()
	log, readErr := store.Read(t.Context(), "k")
	left, leftErr := store.Left(t.Context(), "k", onShelf.Name)
	assert.Must(t, errors.Join(readErr, leftErr))
	mark, _ := log.Mark(onShelf.Name)
	s.mu.Lock()
	defer s.mu.Unlock()
	known := maps.Clone(s.rows)
	for _, l := range left {
		known[l.Pos]++
	}
	for pos := range mark.Shown {
		if known[pos] != 1 {
			t.Errorf("the entry at %d of %d is %d times in the view or left out", pos, mark.Shown, known[pos])
		}
	}
	return mark
}

var errRow = failure.New("no such row")

func refuse(is func(n int) bool) func(backends.At[string, int]) error {
	return func(row backends.At[string, int]) error {
		if is(row.Entry) {
			return errRow
		}
		return nil
	}
}

// What is not in the view is known to be left out. An outage leaves out nothing, and when all
// is well again all entries get into the view.
func TestRecordedSkips_ShownOrLeftOut(t *testing.T) {
	t.Parallel()
	throttled := &backends.Error{Op: "put", Class: backends.ErrRefused}
	const all = 2000
	tests := []struct {
		name        string
		fail        func(row backends.At[string, int]) error
		shown, left int64
	}{
		{"healthy", healthy, all, 0},
		{"one row", refuse(func(n int) bool { return n == 700 }), all, 1},
		{"the last row", refuse(func(n int) bool { return n == all-1 }), all, 1},
		{"some rows", refuse(func(n int) bool { return n%97 == 0 }), all, 21},
		{"a whole page", refuse(func(n int) bool { return n >= 256 && n < 600 }), all, 344},
		{"too many rows", refuse(func(n int) bool { return n >= 300 }), 1300, 1000},
		{"an outage", func(backends.At[string, int]) error { return throttled }, 0, 0},
		{"an unknown outcome", func(backends.At[string, int]) error { return context.DeadlineExceeded }, 0, 0},
		{"a partial outage", func(row backends.At[string, int]) error {
			if row.Entry >= 500 {
				return throttled
			}
			return nil
		}, 500, 0},
		{"a partial outage, and refused rows", func(row backends.At[string, int]) error {
			if row.Entry%2 == 0 {
				return errRow
			}
			return throttled
		}, 1, 1}, // After a stall the first row is put alone, and rejected.
	}
	for _, tt := range tests {
		for _, way := range []string{"each row", "all or none", "in transactions", "a store that fails"} {
			write, whole := stock, way == "all or none"
			if way == "in transactions" {
				write, whole = inTx, true
			}
			if whole && strings.HasPrefix(tt.name, "a partial outage") {
				continue // A put of one statement has one cause.
			}
			assert.RunInBubble(t, tt.name+", "+way, func(t *testing.T) {
				s := newShelf(t)
				s.fail, s.whole = tt.fail, whole
				mustCall(t, write.Fold.Provide(s).Call, "k", postings(0, all))
				truth := s.ledger
				if way == "a store that fails" {
					some := faults.Rate{P: 0.1}
					s.ledger = faults.Logs(faults.New(faults.Plan{
						Read: faults.Mix{Throttle: some}, List: faults.Mix{Lost: some}, Clear: faults.Mix{Throttle: some, Lost: some, Late: some},
					}), truth)
				}
				sweeper := projected.NewSweeper(write, s, onShelf.PendingKeys)
				sweeper.Every = schedule.Spaced(10 * time.Second)
				sweep(t, sweeper)
				pass(time.Hour)
				mark := markOf(t, truth, s)
				if mark.Shown > tt.shown || mark.Left > int(tt.left) || mark.Behind != (mark.Shown < all || mark.Left > 0) {
					t.Errorf("got %+v, want at most %d shown and %d left out", mark, tt.shown, tt.left)
				}
				if s.ledger == truth && (mark.Shown != tt.shown || mark.Left != int(tt.left)) {
					t.Errorf("got %+v, want %d shown and %d left out", mark, tt.shown, tt.left)
				}
				s.failing(healthy)
				pass(3 * time.Hour)
				if mark := markOf(t, truth, s); mark.Shown != all || mark.Behind || len(s.rows) != all {
					t.Errorf("when all is well again: got %+v and %d rows", mark, len(s.rows))
				}
			})
		}
	}
}

// Law IndividualOutcomes: an input whose row is left out is committed, with the cause, also when it
// is submitted again. The others are projected.
func TestOutcomesOfRowsLeftOut(t *testing.T) {
	t.Parallel()
	s := newShelf(t)
	s.fail = refuse(func(n int) bool { return n == 1 })
	want := func(inputs []posting, cause error) {
		t.Helper()
		outcomes := mustCall(t, stock.Provide(s).Call, "k", inputs)
		for i, o := range outcomes {
			status, why := projected.Projected, error(nil)
			if inputs[i].Amount == 1 {
				status, why = projected.Committed, cause
			}
			if o.Status != status || !errors.Is(o.Err, why) {
				t.Errorf("%s: got %v, %v, want %v, %v", inputs[i].ID, o.Status, o.Err, status, why)
			}
		}
	}
	want(postings(0, 3), errRow)
	want(postings(1, 5), projected.ErrLeftOut)
	want(postings(5, 6), nil)
	want(postings(0, 1), nil)
	_, err := stock.Provide(s).Resume(t.Context(), "k")
	if !errors.Is(err, projected.ErrLeftOut) || !strings.Contains(err.Error(), ": the one at 1, since 2") || !strings.HasSuffix(err.Error(), ": "+errRow.Error()) {
		t.Errorf("got %v, want what is left out, since when and why", err)
	}
	if left, err := s.Left(t.Context(), "k", onShelf.Name); err != nil || len(left) != 1 || left[0].Tries != 1 || left[0].Cause != errRow.Error() {
		t.Errorf("got %v, %v, want one row that no call has tried again", left, err)
	}
}

// moving is a store on which something happens whenever a sweeper is about to try a row again, three
// times.
type moving struct {
	*shelf
	times     int
	meanwhile func(ctx context.Context, s *shelf, time int) error
}

func (m *moving) Left(ctx context.Context, key, view string) ([]backends.Left, error) {
	left, err := m.shelf.Left(ctx, key, view)
	if m.times++; m.times > 3 {
		return left, err
	}
	return left, errors.Join(err, m.meanwhile(ctx, m.shelf, m.times))
}

// Law RecordedSkips: the calls of a busy key do not keep a row out of the view, and of two sweepers
// that try it again one adds it.
func TestRowsLeftOutOfABusyKey(t *testing.T) {
	t.Parallel()
	type write = projected.ProjectedWrite[*shelf, *backends.Error, string, posting, string, txLog, int]
	views := map[string]struct {
		write
		again projected.LogView[*moving, string, string, txLog]
	}{
		"each row": {stock, projected.Tail("shelf", func(m *moving, ctx context.Context, key string, rows []backends.At[string, int]) []error {
			return m.put(ctx, key, rows)
		})},
		"in transactions": {inTx, projected.InTx("shelf", func(m *moving, ctx context.Context, tx *[]int64, key string, rows []backends.At[string, int]) error {
			return m.show(ctx, tx, key, rows)
		})},
	}
	for way, view := range views {
		for what, meanwhile := range map[string]func(ctx context.Context, s *shelf, time int) error{
			"calls": func(ctx context.Context, s *shelf, time int) error {
				_, err := view.write.Provide(s).Call(ctx, "k", postings(10*time, 10*time+1))
				return err
			},
			"another sweeper": func(ctx context.Context, s *shelf, time int) error {
				_, err := view.write.Provide(s).Resume(ctx, "k")
				return err
			},
		} {
			assert.RunInBubble(t, way+", "+what, func(t *testing.T) {
				s := newShelf(t)
				s.fail = refuse(func(n int) bool { return n == 1 || n == 2 })
				mustCall(t, view.write.Provide(s).Call, "k", postings(0, 4))
				s.fail = healthy
				time.Sleep(time.Minute)
				busy := &moving{shelf: s, meanwhile: meanwhile}
				log, err := busy.Read(t.Context(), "k")
				assert.Must(t, err)
				if left, err := view.again.Project(busy, t.Context(), "k", log); err != nil || len(left) > 0 {
					t.Errorf("got %v, %v, want success", left, err)
				}
				if mark := markOf(t, s, s); mark.Behind || mark.Left > 0 {
					t.Errorf("got %+v, want all entries shown", mark)
				}
			})
		}
	}
}

// A view that is born late is made at a bounded rate, whatever Timeout is, and as fast as that.
func TestSweeperRate(t *testing.T) {
	t.Parallel()
	for _, rate := range []int{100, 1000, 5000} {
		assert.RunInBubble(t, fmt.Sprint(rate), func(t *testing.T) {
			s := newShelf(t)
			const keys, each, page = 10, 1000, 256
			for key := range keys {
				mustCall(t, stock.Fold.Provide(s).Call, fmt.Sprint(key), postings(0, each))
			}
			puts := 0 // guarded by s.mu
			s.failing(func(backends.At[string, int]) error {
				puts++
				return nil
			})
			sweeper := projected.NewSweeper(stock, s, onShelf.PendingKeys)
			sweeper.Rate, sweeper.Timeout = rate, 2*time.Second
			sweep(t, sweeper)
			for second := range 3 * keys * each / rate {
				synctest.Wait()
				s.mu.Lock()
				got := puts
				s.mu.Unlock()
				most := rate*(second+1) + page
				if least := min(rate*second/2, keys*each); got > most || got < least {
					t.Fatalf("after %d seconds: got %d entries shown, want %d to %d", second, got, least, most)
				}
				time.Sleep(time.Second)
			}
		})
	}
}

// A sweeper that is stopped while it waits for its turn has not finished the view, and does not say so.
func TestStoppedInPace(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s := newShelf(t)
		mustCall(t, stock.Fold.Provide(s).Call, "k", postings(0, 1000))
		sweeper := projected.NewSweeper(stock, s, onShelf.PendingKeys)
		sweeper.Rate = 100
		sweeper.OnVisit = func(_ string, left projected.Projection[string], err error) { t.Errorf("was told %v, %v", left, err) }
		sweep(t, sweeper)
		time.Sleep(time.Second)
	})
}

// A put that does not say what became of each row shows nothing.
func TestWrongCountOfATail(t *testing.T) {
	t.Parallel()
	view := projected.Tail("shelf", func(*shelf, context.Context, string, []backends.At[string, int]) []error { return nil })
	outcomes := mustCall(t, stockOn(view).Provide(newShelf(t)).Call, "k", postings(0, 2))
	if count, ok := errors.AsType[*projected.CountError](outcomes[0].Err); !ok || *count != (projected.CountError{Key: "k", Got: 0, Want: 2}) {
		t.Errorf("got %v, %v, want the count", outcomes[0].Status, outcomes[0].Err)
	}
}

// Law ConcurrentRecovery: who comes too late finds the log deleted, and has lost a race.
func TestOvertakenByADelete(t *testing.T) {
	t.Parallel()
	s := newShelf(t)
	mustCall(t, stock.Fold.Provide(s).Call, "k", postings(0, 5))
	log, err := s.Read(t.Context(), "k")
	if err == nil {
		err = s.ledger.(*memory.LogStore[string, int, string, int]).Delete(t.Context(), "k", log)
	}
	assert.Must(t, err)
	if left, err := onShelf.Project(s, t.Context(), "k", log); len(left) > 0 || !failure.IsConflict(err) {
		t.Errorf("got %v, %v, want a lost race", left, err)
	}
}

// A call shows all entries of its own, however many they are.
func TestALargeCall(t *testing.T) {
	t.Parallel()
	outcomes, err := stock.Provide(newShelf(t)).Call(t.Context(), "k", postings(0, 3000))
	if err != nil || slices.ContainsFunc(outcomes, func(o projected.Outcome[*backends.Error, int]) bool { return o.Status != projected.Projected }) {
		t.Errorf("got %v, want all projected", err)
	}
}

// Law ConcurrentRecovery: who comes too late finds the entries trimmed, and has lost a race.
func TestOvertakenByATrim(t *testing.T) {
	t.Parallel()
	s := newShelf(t)
	mustCall(t, stock.Fold.Provide(s).Call, "k", postings(0, 5))
	late := s.makeFrail()
	late.on = beforeFirst("entries", func() {
		_, err := stock.Provide(s).Resume(t.Context(), "k")
		first, trimErr := late.ledger.(*memory.LogStore[string, int, string, int]).Trim(t.Context(), "k", 5)
		if err := errors.Join(err, trimErr); err != nil || first != 4 {
			t.Errorf("got a log from %d, %v, want all but the last trimmed", first, err)
		}
	})
	write := projected.OnLogs(posting.ident,
		func(sum int, p posting, _ int64) (int, int, int, bool) { return sum + p.Amount, p.Amount, 0, true },
		func(at backends.At[string, int]) int {
			if at.Trimmed {
				return -1
			}
			return 0
		},
		schedule.Recurs(2), onShelf).Provide(s)
	for _, want := range []int{0, -1} {
		got, err := write.Call(t.Context(), "k", postings(0, 1))
		if err != nil || got[0].Status != projected.Projected || got[0].Result != want {
			t.Errorf("got %+v, %v, want it projected, with %d", got, err, want)
		}
	}
}

func TestTheRetryOfASkippedEntryReportsAFailureOfTheStore(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		op   string
		rows func(backends.At[string, int]) error
	}{
		"reading the entry":  {"entries", healthy},
		"saving its success": {"move", healthy},
		"saving its failure": {"move", refuse(func(int) bool { return true })},
	}
	for name, tt := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			s := newShelf(t)
			s.failing(refuse(func(n int) bool { return n == 1 }))
			mustCall(t, stock.Provide(s).Call, "k", postings(0, 3))
			s.failing(tt.rows)
			time.Sleep(time.Minute)
			log, err := s.Read(t.Context(), "k")
			assert.Must(t, err)

			s.makeFrail().on = each(tt.op, refused)
			assert.ErrorIs(t, assert.Err(onShelf.Project(s, t.Context(), "k", log)), refused)
		})
	}
}

func TestATailRestoresUpTo256RowsAtOnce(t *testing.T) {
	t.Parallel()
	s := newShelf(t)
	s.commitOnly(t, 0, 300)
	var ids []string
	for _, p := range postings(0, 300) {
		ids = append(ids, p.ID)
	}
	log, err := s.ReadFor(t.Context(), "k", ids)
	assert.Must(t, err)

	var sizes []int
	view := guardedView(func(_ context.Context, rows shelfRows) error {
		sizes = append(sizes, len(rows))
		return nil
	})
	_, err = view.Restore(s, t.Context(), "k", log, ids)

	assert.NoError(t, err)
	assert.EqualSlices(t, sizes, []int{256, 44})
}
