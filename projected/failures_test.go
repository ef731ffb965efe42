package projected_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
)

// frail is a store of logs that notes what it is asked, and fails when on says so: see store.
type frail struct {
	ledger
	on     func(op string, n int) error
	ops    []string
	counts map[string]int
}

func newFrail(store ledger) *frail { return &frail{ledger: store, counts: map[string]int{}} }

// makeFrail puts a frail store in front of the logs of s.
func (s *shelf) makeFrail() *frail {
	f := newFrail(s.ledger)
	s.ledger = f
	return f
}

func (f *frail) ask(op string) error {
	f.ops = append(f.ops, op)
	if f.counts[op]++; f.on != nil {
		return f.on(op, f.counts[op])
	}
	return nil
}

// take returns the operations since it was last called, in the order of their names.
func (f *frail) take() string {
	slices.Sort(f.ops)
	ops := strings.Join(f.ops, ", ")
	f.ops = nil
	return ops
}

// each fails an operation each time.
func each(op string, err error) func(string, int) error {
	return func(asked string, _ int) error {
		if asked == op {
			return err
		}
		return nil
	}
}

func (f *frail) Read(ctx context.Context, key string) (txLog, error) {
	if err := f.ask("read"); err != nil {
		return txLog{}, err
	}
	return f.ledger.Read(ctx, key)
}

func (f *frail) ReadFor(ctx context.Context, key string, ids []string) (txLog, error) {
	if err := f.ask("read for"); err != nil {
		return txLog{}, err
	}
	return f.ledger.ReadFor(ctx, key, ids)
}

func (f *frail) Commit(ctx context.Context, key string, read, next txLog) (txLog, error) {
	if err := f.ask("commit"); err != nil {
		return txLog{}, err
	}
	return f.ledger.Commit(ctx, key, read, next)
}

func (f *frail) Entries(ctx context.Context, key string, from, to int64) iter.Seq2[backends.At[string, int], error] {
	if err := f.ask("entries"); err != nil {
		return func(yield func(backends.At[string, int], error) bool) { yield(backends.At[string, int]{}, err) }
	}
	return f.ledger.Entries(ctx, key, from, to)
}

func (f *frail) Move(ctx context.Context, key string, read backends.Mark, next backends.Move) (backends.Mark, error) {
	if err := f.ask("move"); err != nil {
		return backends.Mark{}, err
	}
	return f.ledger.Move(ctx, key, read, next)
}

func (f *frail) Left(ctx context.Context, key, view string) ([]backends.Left, error) {
	if err := f.ask("left"); err != nil {
		return nil, err
	}
	return f.ledger.Left(ctx, key, view)
}

func (f *frail) Register(ctx context.Context, view string) error {
	if err := f.ask("register"); err != nil {
		return err
	}
	return f.ledger.Register(ctx, view)
}

// total is a view with one object for each key.
var total = projected.StateView("shelf", func(s *shelf, _ context.Context, _ string, state int, version int64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.fail(backends.At[string, int]{Pos: version - 1, Entry: state}); err != nil {
		return err
	}
	for pos := range version {
		s.rows[pos] = 1
	}
	return nil
})

// Laws CommitDecides and IndividualOutcomes: whatever a store of logs fails with after the commit is the cause
// of the outcomes, and the error of a visit. When all is well again nothing is missing in the view.
func TestCommitDecides_FailuresOfALogStore(t *testing.T) {
	t.Parallel()
	pipelines := map[string]projected.ProjectedWrite[*shelf, *backends.Error, string, posting, string, txLog, int]{
		"each row": stock, "in transactions": inTx, "one object": stockOn(total),
	}
	for way, write := range pipelines {
		for op, class := range map[string]error{
			"register": backends.ErrRefused, "left": backends.ErrRefused, "entries": backends.ErrConflict, "move": backends.ErrUnknown,
		} {
			if way == "one object" && (op == "left" || op == "entries") {
				continue // It needs neither.
			}
			assert.RunInBubble(t, way+", "+op, func(t *testing.T) {
				s := newShelf(t)
				store := s.ledger.(*memory.LogStore[string, int, string, int])
				if way != "one object" {
					s.fail = refuse(func(n int) bool { return n%2 == 1 })
				}
				if op == "register" {
					assert.Must(t, store.Drop(t.Context(), "shelf"))
				} else {
					mustCall(t, write.Provide(s).Call, "k", postings(0, 2)) // The view leaves out the second.
				}
				s.commitOnly(t, 2, 3) // And lacks the third.
				down := &backends.Error{Op: op, Class: class, Err: errors.New("down")}
				f := s.makeFrail()
				f.on = each(op, down)
				outcomes := mustCall(t, write.Provide(s).Call, "k", postings(1, 4))
				for i, o := range outcomes {
					if o.Status != projected.Committed || !errors.Is(o.Err, down) && !errors.Is(o.Err, projected.ErrLeftOut) {
						t.Errorf("%d: got %v, %v, want it committed, because of the store", i+1, o.Status, o.Err)
					}
				}
				if !errors.Is(outcomes[2].Err, down) {
					t.Errorf("got %v, want the error of the store", outcomes[2].Err)
				}
				if _, err := write.Provide(s).Resume(t.Context(), "k"); !errors.Is(err, down) {
					t.Errorf("resume: got %v, want the error of the store", err)
				}
				f.on = nil
				s.failing(healthy)
				time.Sleep(time.Hour)
				assert.NoError(t, assert.Err(write.Provide(s).Resume(t.Context(), "k")))
				if mark := markOf(t, store, s); mark.Shown < 3 || mark.Behind {
					t.Errorf("when all is well again: got %+v, want all shown", mark)
				}
			})
		}
	}
}

// A call on logs reads, commits and moves the mark of the view. It asks for what was left out only if
// one of its own entries may be among that.
func TestWhatACallOnLogsCosts(t *testing.T) {
	t.Parallel()
	for way, write := range map[string]projected.ProjectedWrite[*shelf, *backends.Error, string, posting, string, txLog, int]{
		"each row": stock, "in transactions": inTx,
	} {
		t.Run(way, func(t *testing.T) {
			t.Parallel()
			s := newShelf(t)
			s.fail = refuse(func(n int) bool { return n == 2 })
			f := s.makeFrail()
			for _, step := range []struct {
				what     string
				from, to int
				ops      string
				inTx     string // if it may be otherwise
			}{
				{"a new key", 0, 1, "commit, move, read for", ""},
				{"a replay", 0, 1, "read for", ""},
				{"a replay, and a new one", 0, 2, "commit, move, read for", ""},
				{"one that is left out", 2, 3, "commit, move, read for", ""},
				{"the next one", 3, 4, "commit, move, read for", "commit, left, move, read for"},
				{"a replay of what is left out", 2, 3, "left, read for", ""},
				{"a replay of another", 0, 1, "left, read for", ""},
				{"a replay of what is left out, and a new one", 2, 5, "commit, left, move, read for", ""},
			} {
				outcomes := mustCall(t, write.Provide(s).Call, "k", postings(step.from, step.to))
				for i, o := range outcomes {
					if leftOut := o.Status == projected.Committed; leftOut != (step.from+i == 2) {
						t.Errorf("%s, entry %d: got %v, %v", step.what, step.from+i, o.Status, o.Err)
					}
				}
				if got := f.take(); got != step.ops && (way != "in transactions" || got != step.inTx) {
					t.Errorf("%s: got %s, want %s", step.what, got, step.ops)
				}
			}
			markOf(t, s, s)
		})
	}
}

// One row that is refused makes the puts around it smaller, and not all that come after it.
func TestOneBadRowCostsFewPuts(t *testing.T) {
	t.Parallel()
	s := newShelf(t)
	s.whole, s.fail = true, refuse(func(n int) bool { return n == 700 })
	mustCall(t, stock.Fold.Provide(s).Call, "k", postings(0, 5000))
	f := s.makeFrail()
	if _, err := stock.Provide(s).Resume(t.Context(), "k"); !errors.Is(err, projected.ErrLeftOut) || f.counts["move"] > 45 {
		t.Errorf("got %v after %d moves, want all others shown by 45 at most", err, f.counts["move"])
	}
}

// A transaction that lost a race, or of which nothing is known, is neither taken for a success
// nor done again as it was: the log is read anew.
func TestExactlyOnceInTx_CommitsInTxThatFail(t *testing.T) {
	t.Parallel()
	for _, class := range []error{backends.ErrConflict, backends.ErrUnknown} {
		s := newShelf(t)
		f := s.makeFrail()
		f.on = script(&backends.Error{Op: "commit", Class: class}, "commit 1")
		outcomes, err := inTx.Provide(s).Call(t.Context(), "k", postings(0, 1))
		if err != nil || outcomes[0].Status != projected.Projected {
			t.Errorf("%v: got %v, %v, want it projected", class, outcomes, err)
		}
		if got, want := f.take(), "commit, commit, move, read for, read for"; got != want {
			t.Errorf("%v: got %s, want %s", class, got, want)
		}
		if mark := markOf(t, s, s); mark.Shown != 1 || mark.Behind {
			t.Errorf("%v: got %+v, want the entry shown", class, mark)
		}
	}
}

// A row that was left out is tried again when it is time, and not before.
func TestWhenRowsAreTriedAgain(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s, tries := newShelf(t), 0
		s.fail = func(backends.At[string, int]) error { tries++; return errRow }
		mustCall(t, stock.Provide(s).Call, "k", postings(0, 1))
		begun := time.Now()
		for i, age := range []time.Duration{2, 4, 8, 16, 32, 64, 128, 256, 512, 1024, 2048, 4096, 4096 + 3600, 4096 + 2*3600} {
			for _, early := range []time.Duration{time.Millisecond, 0} {
				time.Sleep(time.Until(begun.Add(age*time.Second - early)))
				_, err := stock.Provide(s).Resume(t.Context(), "k")
				if want := i + 2 - int(early/time.Millisecond); tries != want {
					t.Errorf("after %v: got %d tries, want %d", time.Since(begun), tries, want)
				}
				if want := "the one at 0, since " + begun.Format(time.DateTime) + ": " + errRow.Error(); !errors.Is(err, projected.ErrLeftOut) || !strings.HasSuffix(err.Error(), want) {
					t.Errorf("got %v, want %s", err, want)
				}
			}
		}
	})
}

// If the store or the view is down when a row is tried again, the visit has its error, and the row is
// not refused once more. A mark is moved again only after a lost race, and not for ever.
func TestRowsTriedAgainOnAFrailStore(t *testing.T) {
	t.Parallel()
	raced, down := &backends.Error{Op: "move", Class: backends.ErrConflict}, &backends.Error{Op: "any", Class: backends.ErrRefused}
	for name, tt := range map[string]struct {
		on    func(op string, n int) error
		want  error
		moves int // at most
	}{
		"always too late":          {each("move", raced), raced, 20},
		"down":                     {each("move", down), down, 1},
		"its entry cannot be read": {each("entries", down), down, 0},
		"a view that hangs":        {nil, context.DeadlineExceeded, 0},
		"down when it is read again": {func(op string, n int) error {
			return errors.Join(script(raced, "move 1")(op, n), script(down, "read 1")(op, n))
		}, down, 1},
		"down when it is asked again": {func(op string, n int) error {
			return errors.Join(script(raced, "move 1")(op, n), script(down, "left 2")(op, n))
		}, down, 1},
	} {
		assert.RunInBubble(t, name, func(t *testing.T) {
			s := newShelf(t)
			s.fail = refuse(func(int) bool { return true })
			mustCall(t, stock.Provide(s).Call, "k", postings(0, 1))
			s.fail = healthy
			if tt.on == nil {
				s.fail = func(backends.At[string, int]) error { return tt.want }
			}
			time.Sleep(time.Hour)
			log, err := s.Read(t.Context(), "k")
			assert.Must(t, err)
			f := s.makeFrail()
			f.on = tt.on
			assert.ErrorIs(t, assert.Err(onShelf.Project(s, t.Context(), "k", log)), tt.want)
			if got := f.counts["move"]; got < min(tt.moves, 1) || got > tt.moves {
				t.Errorf("got %d moves, want %d at most", got, tt.moves)
			}
			if left, err := s.ledger.(*frail).ledger.Left(t.Context(), "k", "shelf"); len(left) != 1 || left[0].Tries != 1 || err != nil {
				t.Errorf("got %+v, %v left out, want it refused once", left, err)
			}
		})
	}
}

// A view of logs says how far it is, also when it is asked without a pipeline.
func TestWhatAViewOfLogsSays(t *testing.T) {
	t.Parallel()
	s := newShelf(t)
	store := s.ledger.(*memory.LogStore[string, int, string, int])
	s.fail = refuse(func(n int) bool { return n == 1 })
	f := s.makeFrail()
	want := func(what string, pending bool, ops string, statuses ...projected.Status) {
		t.Helper()
		log, err := store.ReadFor(t.Context(), "k", []string{"0", "1", "2"})
		assert.Must(t, err)
		f.take()
		for i, status := range statuses {
			if got, err := onShelf.Find(s, t.Context(), "k", log, fmt.Sprint(i)); got != status || err != nil {
				t.Errorf("%s, %d: got %v, %v, want %v", what, i, got, err, status)
			}
		}
		if !pending && log.Len > 0 { // There is nothing to do.
			if left, err := total.Project(s, t.Context(), "k", log); len(left) > 0 || err != nil {
				t.Errorf("%s: got %v, %v from a projection", what, left, err)
			}
		}
		if got := f.take(); onShelf.Pending(log) != pending || got != ops {
			t.Errorf("%s: got pending %v and %q, want %v and %q", what, onShelf.Pending(log), got, pending, ops)
		}
	}
	const unknown, shown, late = projected.Unknown, projected.Projected, projected.Committed
	want("no log", false, "", unknown, unknown)
	mustCall(t, stock.Provide(s).Call, "k", postings(0, 1))
	want("all shown", false, "", shown, unknown)
	mustCall(t, stock.Fold.Provide(s).Call, "k", postings(1, 2))
	want("one is late", true, "", shown, late)
	mustCall(t, stock.Provide(s).Call, "k", postings(2, 3))
	want("one is left out", true, "left, left, left", shown, late, shown)
	assert.Must(t, store.Drop(t.Context(), onShelf.Name))
	want("a view that nobody has registered", true, "", late, late, late)

	assert.Must(t, store.Register(t.Context(), onShelf.Name))
	assert.MustErrorIs(t, assert.Err(stock.Provide(s).Resume(t.Context(), "k")), projected.ErrLeftOut)
	log, err := store.ReadFor(t.Context(), "k", []string{"0"})
	assert.Must(t, err)
	f.on = each("left", errRow)
	for _, view := range []projected.LogView[*shelf, string, string, txLog]{onShelf, projected.Views(onShelf, projected.Tail("second", (*shelf).put))} {
		if got, err := view.Find(s, t.Context(), "k", log, "0"); got == shown || !errors.Is(err, errRow) {
			t.Errorf("%s: got %v, %v, want the error of the store", view.Name, got, err)
		}
	}
}

// forgetful is a store that does not keep the views that it registers.
type forgetful struct{ ledger }

func (forgetful) Register(context.Context, string) error { return nil }

// A projection of a log that was read before its view was registered needs the mark of the view.
func TestAStoreWithoutMarks(t *testing.T) {
	t.Parallel()
	f := newFrail(memory.NewLogOf[ledger]())
	f.on = each("read", errRow)
	s := &shelf{ledger: f}
	if left, err := onShelf.Project(s, t.Context(), "k", txLog{Len: 1}); len(left) > 0 || !errors.Is(err, errRow) {
		t.Errorf("got %v, %v, want the error of the store", left, err)
	}
	b := &bank{ledger: forgetful{memory.NewLogOf[ledger]()}, statements: map[string][]int{}}
	outcomes, err := keep.Provide(b).Call(t.Context(), "acme", []posting{{"1", 3}})
	const want = `the store has registered the view "statement", but has no checkpoint for it "acme"`
	if err != nil || outcomes[0].Status != projected.Committed || !strings.Contains(outcomes[0].Err.Error(), want) {
		t.Errorf("got %+v, %v, want it committed: %s", outcomes, err, want)
	}
}

// Restore writes again what a view has lost, and says what it could not write.
func TestRestore(t *testing.T) {
	t.Parallel()
	for name, view := range map[string]projected.LogView[*shelf, string, string, txLog]{
		"each row": onShelf, "in transactions": projected.InTx("shelf", (*shelf).show), "one object": total,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newShelf(t)
			mustCall(t, stockOn(view).Provide(s).Call, "k", postings(0, 3))
			s.commitOnly(t, 3, 4)
			log := assert.Value(s.ReadFor(t.Context(), "k", []string{"1", "2", "3"}))
			clear(s.rows)
			s.fail = refuse(func(int) bool { return true })
			left, err := view.Restore(s, t.Context(), "k", log, []string{"1", "2"})
			if len(s.rows) > 0 || !errors.Is(err, errRow) && !errors.Is(left["1"], errRow) {
				t.Errorf("refused: got %v, %v and the rows %v", left, err, s.rows)
			}
			s.fail = healthy
			left, err = view.Restore(s, t.Context(), "k", log, []string{"1", "2"})
			if s.rows[1] != 1 || s.rows[2] != 1 || len(left) > 0 || err != nil {
				t.Errorf("got %v, %v and the rows %v, want both once", left, err, s.rows)
			}
			if name != "in transactions" {
				return
			}
			// A projection writes what the view has not come to yet, and would write it twice.
			if left, err = view.Restore(s, t.Context(), "k", log, []string{"3"}); s.rows[3] != 0 || len(left) > 0 || err != nil {
				t.Errorf("got %v, %v and the rows %v, want nothing done", left, err, s.rows)
			}
		})
	}
}

// TestViewsOfOthers joins views that are not made by this package.
func TestViewsOfOthers(t *testing.T) {
	t.Parallel()
	type view = projected.LogView[int, string, string, int]
	synctest.Test(t, func(t *testing.T) {
		var shown []string
		var contexts []context.Context
		of := func(name string, pending bool, lag backends.Lag, project func(context.Context) (projected.Projection[string], error)) view {
			return view{
				Name:    name,
				Commit:  func(int, context.Context, string, int, int) (int, error) { return len(name), nil },
				Pending: func(int) bool { return pending },
				Project: func(_ int, ctx context.Context, _ string, _ int) (projected.Projection[string], error) {
					shown, contexts = append(shown, name), append(contexts, ctx)
					return project(ctx)
				},
				Lag: func(int, context.Context) (backends.Lag, error) { return lag, errors.New(name + " is late") },
			}
		}
		hangs := func(ctx context.Context) (projected.Projection[string], error) {
			<-ctx.Done()
			return projected.Projection[string]{"a": ctx.Err()}, nil
		}
		views := projected.Views(
			of("first", true, backends.Lag{Pending: 1, Age: time.Minute, Parked: 3}, hangs),
			of("done", false, backends.Lag{}, hangs),
			of("last", true, backends.Lag{Pending: 5, Age: time.Second, Parked: 9}, func(context.Context) (projected.Projection[string], error) {
				return projected.Projection[string]{"a": errRow}, nil
			}),
			of("panics", true, backends.Lag{}, func(context.Context) (projected.Projection[string], error) { panic("boom") }),
		)
		lag, err := views.Lag(0, t.Context())
		if want := (backends.Lag{Pending: 6, Age: time.Minute, Parked: 12}); lag != want || fmt.Sprint(err) != "first is late\ndone is late\nlast is late\npanics is late" {
			t.Errorf("got %+v, %v, want %+v, and all errors", lag, err, want)
		}
		if got, err := views.Commit(0, t.Context(), "k", 0, 0); got != len("first") || err != nil {
			t.Errorf("got %v, %v, want the commit of the first", got, err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 8*time.Second)
		defer cancel()
		begun := time.Now()
		if _, err := views.Project(0, ctx, "k", 0); fmt.Sprint(err) != `view "panics": panic: boom` {
			t.Errorf("got %v, want the panic", err)
		}
		if took := time.Since(begun); took != 2*time.Second || !slices.Equal(shown, []string{"first", "last", "panics"}) {
			t.Errorf("got %v after %v, want those that are pending, and a quarter of the time for the first", shown, took)
		}
		for i, ctx := range contexts {
			if ctx.Err() == nil {
				t.Errorf("the context of %s goes on", shown[i])
			}
		}
		both := projected.Views(
			of("first", true, backends.Lag{}, hangs),
			of("last", true, backends.Lag{}, func(context.Context) (projected.Projection[string], error) {
				return projected.Projection[string]{"a": errRow}, nil
			}))
		left, err := both.Project(0, ctx, "k", 0)
		if want := fmt.Sprintf("view \"first\": %v\nview \"last\": %v", context.DeadlineExceeded, errRow); err != nil || fmt.Sprint(left["a"]) != want {
			t.Errorf("got %v, %v, want both causes", left, err)
		}
	})
}
