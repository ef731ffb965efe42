package fold_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/schedule"
)

type storeError struct {
	what       string
	notWritten bool
}

func (f *storeError) Error() string    { return f.what }
func (f *storeError) NotWritten() bool { return f.notWritten }
func (f *storeError) Conflict() bool   { return f == conflict }

var (
	conflict  = &storeError{"conflict", true}
	lost      = &storeError{"lost", false}
	errDefect = errors.New("defect")
)

type record struct {
	version int
	log     []string
}

// store has one record. Before the n-th read or write it calls onRead or onWrite with n, unless
// they are nil, and fails with their error. A write that fails with lost is stored all the same.
type store struct {
	record   record
	ops      []string
	onRead   func(n int) error
	onWrite  func(n int) error
	keys     []string
	contexts []context.Context
}

func (s *store) count(op string) int {
	n := 0
	for _, o := range s.ops {
		if o == op {
			n++
		}
	}
	return n
}

func (s *store) Read(ctx context.Context, key string) (record, error) {
	s.ops, s.keys, s.contexts = append(s.ops, "read"), append(s.keys, key), append(s.contexts, ctx)
	if s.onRead != nil {
		if err := s.onRead(s.count("read")); err != nil {
			return record{}, err
		}
	}
	// With spare capacity, so that a step that appends in place is noticed.
	return record{s.record.version, slices.Grow(slices.Clone(s.record.log), 4)}, nil
}

func (s *store) Write(ctx context.Context, key string, read, next record) (record, error) {
	s.ops, s.keys, s.contexts = append(s.ops, "write"), append(s.keys, key), append(s.contexts, ctx)
	var err error
	if s.onWrite != nil {
		err = s.onWrite(s.count("write"))
	}
	if err != nil && !errors.Is(err, lost) {
		return record{}, err
	}
	if read.version != s.record.version {
		return record{}, conflict
	}
	s.record = record{read.version + 1, slices.Clone(next.log)}
	return s.record, err
}

// step appends input and returns its position. For an input that is in the log already it returns
// the old position. It refuses "bad".
func step(r record, input string) (record, string, bool) {
	if at := slices.Index(r.log, input); at >= 0 {
		return r, fmt.Sprint(input, " was at ", at), false
	}
	if input == "bad" {
		return r, "rejected", false
	}
	return record{r.version, append(slices.Clip(r.log), input)}, fmt.Sprint(input, " at ", len(r.log)), true
}

func ident(input string) string { return input }

func write(retries int) fold.FoldWrite[*store, *storeError, string, string, string, record, string] {
	return fold.New[*storeError](ident, (*store).Read, step, (*store).Write, schedule.Recurs(retries))
}

func call(t *testing.T, s *store, retries int, inputs ...string) ([]string, error) {
	t.Helper()
	return write(retries).Provide(s).Call(t.Context(), "k", inputs)
}

// wantError checks the error of a call, but not its cause.
func wantError(t *testing.T, err error, attempts int, phase fold.Phase, unknown bool) {
	t.Helper()
	e, ok := errors.AsType[*fold.Error](err)
	if !ok {
		t.Fatalf("got error %v, want a *fold.Error", err)
	}
	got := fold.Error{Key: e.Key, Attempts: e.Attempts, Phase: e.Phase, Unknown: e.Unknown}
	want := fold.Error{Key: "k", Attempts: attempts, Phase: phase, Unknown: unknown}
	assert.Equal(t, got, want)
	if e.NotWritten() == unknown {
		t.Errorf("NotWritten() = %v with Unknown %v", e.NotWritten(), unknown)
	}
}

// wantAnswers checks the results of a call that must have succeeded.
func wantAnswers(t *testing.T, got []string, err error, want ...string) {
	t.Helper()
	assert.NoError(t, err)
	assert.EqualSlices(t, got, want)
}

func wantOps(t *testing.T, s *store, ops ...string) {
	t.Helper()
	assert.EqualSlices(t, s.ops, ops)
}

func TestMinimalIO_UndisturbedCallIsOneReadAndOneWrite(t *testing.T) {
	t.Parallel()
	s := &store{}
	got, err := call(t, s, 3, "a", "b")
	wantAnswers(t, got, err, "a at 0", "b at 1")
	wantOps(t, s, "read", "write")
	assert.EqualSlices(t, s.keys, []string{"k", "k"})
}

func TestMinimalIO_NothingChangedIsNotWritten(t *testing.T) {
	t.Parallel()
	s := &store{record: record{1, []string{"a"}}}
	got, err := call(t, s, 3, "a", "bad", "a")
	wantAnswers(t, got, err, "a was at 0", "rejected", "a was at 0")
	wantOps(t, s, "read")
}

func TestNoInputsNoOperations(t *testing.T) {
	t.Parallel()
	s := &store{}
	if got, err := call(t, s, 3); len(got) != 0 || err != nil {
		t.Errorf("got %q, %v, want nothing", got, err)
	}
	wantOps(t, s)
}

// After a conflict the record is read again, and the same inputs are folded into what another
// writer has left.
func TestCompareAndSwap_ConflictFoldsAgain(t *testing.T) {
	t.Parallel()
	s := &store{}
	s.onWrite = func(n int) error {
		if n == 1 {
			s.record = record{1, []string{"x"}}
		}
		return nil
	}
	got, err := call(t, s, 1, "a", "b")
	wantAnswers(t, got, err, "a at 1", "b at 2")
	assert.EqualSlices(t, s.record.log, []string{"x", "a", "b"})
}

// A commit has happened, and its reply was lost. Step finds the inputs in the record, answers
// them, and does not apply them again.
func TestCompareAndSwap_LostAnswerIsFound(t *testing.T) {
	t.Parallel()
	s := &store{onWrite: inTurn([]error{lost})}
	got, err := call(t, s, 1, "a", "b")
	wantAnswers(t, got, err, "a was at 0", "b was at 1")
	wantOps(t, s, "read", "write", "read")
	assert.EqualSlices(t, s.record.log, []string{"a", "b"})
}

// Once the outcome of an attempt is unknown, that of the call is, whatever later attempts
// return.
func TestCompareAndSwap_Unknown(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name    string
		writes  []error
		unknown bool
	}{
		{"refused", []error{conflict, conflict, conflict}, false},
		{"unknown last", []error{conflict, conflict, &storeError{"unknown", false}}, true},
		{"unknown first", []error{&storeError{"unknown", false}, conflict, conflict}, true},
		{"hidden in another error", []error{conflict, conflict, fmt.Errorf("store: %w", conflict)}, false},
		{"an inner call that was unknown before its conflict", []error{conflict, conflict,
			&fold.Error{Unknown: true, Err: conflict}}, true},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			s := &store{onWrite: func(n int) error { return tt.writes[n-1] }}
			_, err := call(t, s, 2, "a")
			wantError(t, err, 3, fold.Writing, tt.unknown)
			if failure.IsConflict(err) == tt.unknown {
				t.Errorf("%v is a conflict: got %v", err, !tt.unknown)
			}
		})
	}
}

// The n-th answer belongs to the n-th input, also with duplicates and refused inputs. Step is
// called again for a refused input.
func TestPositionalResults_EachInputGetsItsOwn(t *testing.T) {
	t.Parallel()
	s := &store{}
	got, err := call(t, s, 0, "bad", "a", "a", "bad", "b")
	wantAnswers(t, got, err, "rejected", "a at 0", "a was at 0", "rejected", "b at 1")
	assert.EqualSlices(t, s.record.log, []string{"a", "b"})
}

// fold does not ask for the identities of inputs. Only Step compares them.
func TestPositionalResults_ComparesNoIdentities(t *testing.T) {
	t.Parallel()
	w := fold.New[*storeError](func(string) string { panic("asked") }, (*store).Read, step, (*store).Write, schedule.Schedule{})
	assert.NoError(t, assert.Err(w.Provide(&store{}).Call(t.Context(), "k", []string{"a", "a"})))
}

func TestBoundedRetries_Exhausted(t *testing.T) {
	t.Parallel()
	for retries := range 4 {
		s := &store{onWrite: func(n int) error { return &storeError{fmt.Sprint("refused ", n), true} }}
		_, err := call(t, s, retries, "a")
		wantError(t, err, retries+1, fold.Writing, false)
		last, ok := errors.AsType[*storeError](err)
		if want := fmt.Sprint("refused ", retries+1); !ok || last.what != want {
			t.Errorf("got last failure %v, want %v", last, want)
		}
		if n := s.count("read"); n != retries+1 || failure.IsConflict(err) {
			t.Errorf("got %d reads, %v, want %d and no conflict", n, err, retries+1)
		}
	}
}

func TestBoundedRetries_ReadFailures(t *testing.T) {
	t.Parallel()
	s := &store{onRead: func(int) error { return lost }}
	_, err := call(t, s, 1, "a")
	wantError(t, err, 2, fold.Reading, false)
	wantOps(t, s, "read", "read")

	s = &store{onWrite: func(int) error { return conflict }, onRead: func(n int) error { return []error{nil, lost}[n-1] }}
	_, err = call(t, s, 1, "a")
	wantError(t, err, 2, fold.Reading, false)
}

// A store that keeps more than a record is asked for the identities of the inputs, and for those that
// they refer to.
func TestReadFor(t *testing.T) {
	t.Parallel()
	var asked []string
	w := write(0).For(func(s *store, ctx context.Context, key string, ids []string) (record, error) {
		asked = append(asked, fmt.Sprint(key, ids))
		return record{7, nil}, nil
	})
	s := &store{record: record{version: 7}}
	inputs := []string{"a", "b"}
	assert.NoError(t, assert.Err(w.Provide(s).Call(t.Context(), "k", inputs)))
	w.Refs = func(input string) []string { return []string{"of " + input} }
	var r record
	if err := w.ReadAgain(s, t.Context(), "k", inputs, &r); r.version != 7 || err != nil {
		t.Errorf("got %v, %v, want what ReadFor returned", r, err)
	}
	assert.EqualSlices(t, asked, []string{"k[a b]", "k[a b of a of b]"})
	wantOps(t, s, "write")
}

func TestErrorText(t *testing.T) {
	t.Parallel()
	inner := &fold.Error{Key: "k", Attempts: 2, Phase: fold.Writing, Unknown: true, Err: errDefect}
	outer := &fold.Error{Key: "k", Attempts: 1, Phase: fold.Reading, Err: inner}
	want := `fold: read (attempts: 1): fold: write "k" (attempts: 2, outcome unknown): defect`
	if got := outer.Error(); got != want {
		t.Errorf("got %s, want the key once: %s", got, want)
	}
}

func TestDefectsAreNotRetried(t *testing.T) {
	t.Parallel()
	s := &store{onRead: func(int) error { return errDefect }}
	_, err := call(t, s, 5, "a")
	wantError(t, err, 1, fold.Reading, false)
	assert.ErrorIs(t, err, errDefect)
	s = &store{onWrite: func(int) error { return errDefect }}
	_, err = call(t, s, 5, "a")
	wantError(t, err, 1, fold.Writing, true)
}

// A panic of a function of the user is an error with its value and its stack. After a panic in
// Write the outcome is unknown.
func TestBoundedRetries_Panics(t *testing.T) {
	t.Parallel()
	w := write(3)
	boom := func(n int) error { panic(fmt.Sprint("boom ", n)) }
	tests := []struct {
		name    string
		store   *store
		step    func(record, string) (record, string, bool)
		retry   schedule.Schedule
		phase   fold.Phase
		unknown bool
	}{
		{name: "read", store: &store{onRead: boom}, step: step, phase: fold.Reading},
		{name: "step", store: &store{}, step: func(record, string) (record, string, bool) { panic("boom") }, phase: fold.Stepping},
		{name: "write", store: &store{onWrite: boom}, step: step, phase: fold.Writing, unknown: true},
		{name: "schedule", store: &store{onRead: func(int) error { return conflict }}, step: step, phase: fold.Reading,
			retry: schedule.Forever().While(func(error) bool { panic("boom") })},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			w := w
			w.Step = tt.step
			if tt.name == "schedule" {
				w.Retry = tt.retry
			}
			_, err := w.Provide(tt.store).Call(t.Context(), "k", []string{"a"})
			wantError(t, err, 1, tt.phase, tt.unknown)
			p, ok := errors.AsType[*failure.PanicError](err)
			if !ok || !strings.HasPrefix(fmt.Sprint(p.Value), "boom") || !strings.Contains(string(p.Stack), "fold_test") {
				t.Errorf("got %v, want the panic's value and stack", err)
			}
		})
	}
}

// The error of a call that wrote nothing says whether fewer inputs may succeed, and which one
// is at fault. A permanent error is not retried.
func TestPoisonIsolation_DivisibleErrors(t *testing.T) {
	t.Parallel()
	tooLarge := &refusal{conflict}
	stepBad := func(r record, input string) (record, string, bool) {
		if input == "bad" {
			panic("bad")
		}
		return step(r, input)
	}
	tests := []struct {
		name      string
		writes    []error
		read      error
		step      func(record, string) (record, string, bool)
		predicate func(error) bool
		attempts  int
		unknown   bool
		permanent bool
		divisible bool
		culprit   int
	}{
		{name: "refused for good", writes: []error{tooLarge}, attempts: 1, permanent: true, divisible: true, culprit: -1},
		{name: "refused for good after a conflict", writes: []error{conflict, tooLarge}, attempts: 2, permanent: true, divisible: true, culprit: -1},
		{name: "refused for good after an unknown write", writes: []error{&storeError{"gone", false}, tooLarge}, attempts: 2, unknown: true, culprit: -1},
		{name: "conflicts", writes: []error{conflict, conflict, conflict}, attempts: 3, culprit: -1},
		{name: "panic of step", step: stepBad, attempts: 1, permanent: true, divisible: true, culprit: 1},
		{name: "panic of step for the first input", step: func(record, string) (record, string, bool) { panic("first") },
			attempts: 1, permanent: true, divisible: true, culprit: 0},
		{name: "panic of step after a conflict", writes: []error{conflict}, step: func(r record, input string) (record, string, bool) {
			if input == "c" && r.version > 0 {
				panic("seen")
			}
			return step(r, input)
		}, attempts: 2, permanent: true, divisible: true, culprit: 2},
		{name: "panic of step after an unknown write", writes: []error{lost}, step: func(r record, input string) (record, string, bool) {
			if slices.Contains(r.log, "a") && input == "a" {
				panic("seen")
			}
			return step(r, input)
		}, attempts: 2, unknown: true, permanent: true, culprit: 0},
		{name: "panic of a predicate after a conflict", writes: []error{conflict}, predicate: func(error) bool { panic("asked") }, attempts: 1, permanent: true, culprit: -1},
		{name: "a read that will never succeed", read: tooLarge, attempts: 1, permanent: true, culprit: -1},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			s := &store{onRead: func(int) error { return tt.read }}
			s.onWrite = func(n int) error {
				if n > len(tt.writes) {
					return nil
				}
				if errors.Is(tt.writes[n-1], conflict) {
					s.record.version++ // As by another writer.
				}
				return tt.writes[n-1]
			}
			w := write(2)
			if tt.step != nil {
				w.Step = tt.step
			}
			if tt.predicate != nil {
				w.Retry = w.Retry.While(tt.predicate)
			}
			_, err := w.Provide(s).Call(t.Context(), "k", []string{"a", "bad", "c"})
			e, ok := errors.AsType[*fold.Error](err)
			if !ok || e.Attempts != tt.attempts || e.Unknown != tt.unknown {
				t.Fatalf("got %v, want %d attempts, unknown: %v", err, tt.attempts, tt.unknown)
			}
			assert.Equal(t, failure.IsPermanent(err), tt.permanent)
			if culprit, got := failure.Divide(err); got != tt.divisible || culprit != tt.culprit {
				t.Errorf("got %d, divisible: %v, want %d, %v", culprit, got, tt.culprit, tt.divisible)
			}
		})
	}
}

// refusal is the error of a store for what it will never take.
type refusal struct{ *storeError }

func (*refusal) Permanent() bool { return true }
func (r *refusal) Unwrap() error { return r.storeError }

// A panic is a defect even if every error is a typed failure. If its value is an error, that is not
// taken for one that the function returned.
func TestPanicIsNoTypedFailure(t *testing.T) {
	t.Parallel()
	reads := 0
	read := func(*store, context.Context, string) (record, error) {
		reads++
		panic(conflict)
	}
	w := fold.New[error](ident, read, step, (*store).Write, schedule.Recurs(3))
	_, err := w.Provide(&store{}).Call(t.Context(), "k", []string{"a"})
	if _, typed := errors.AsType[*storeError](err); typed || reads != 1 {
		t.Errorf("got %v after %d reads, want the panic after 1", err, reads)
	}
}

func TestEveryErrorIsTypedWithErrorAsE(t *testing.T) {
	t.Parallel()
	s := &store{onWrite: inTurn([]error{errDefect, errDefect})}
	w := fold.New[error](ident, (*store).Read, step, (*store).Write, schedule.Recurs(2))
	assert.NoError(t, assert.Err(w.Provide(s).Call(t.Context(), "k", []string{"a"})))
}

func TestSequentialSteps_SeeEarlierInputs(t *testing.T) {
	t.Parallel()
	var seen []string
	w := write(0)
	w.Step = func(r record, input string) (record, string, bool) {
		seen = append(seen, fmt.Sprint(input, " on ", r.log))
		return step(r, input)
	}
	s := &store{record: record{7, []string{"x"}}}
	assert.Must(t, assert.Err(w.Provide(s).Call(t.Context(), "k", []string{"a", "bad", "b"})))
	assert.EqualSlices(t, seen, []string{"a on [x]", "bad on [x a]", "b on [x a]"})
}

// If Step returns a record and says that nothing has changed, that record is ignored.
func TestNextIsIgnoredWithoutChange(t *testing.T) {
	t.Parallel()
	w := write(0)
	w.Step = func(r record, input string) (record, string, bool) {
		if input == "lie" {
			return record{99, []string{"lie"}}, "", false
		}
		return step(r, input)
	}
	s := &store{}
	assert.Must(t, assert.Err(w.Provide(s).Call(t.Context(), "k", []string{"lie", "a", "lie"})))
	assert.EqualSlices(t, s.record.log, []string{"a"})
}

// After the end of the context at most the operation that has begun goes on. Nothing is written
// unless that operation is the write.
func TestCancelledContext(t *testing.T) {
	t.Parallel()
	t.Run("before", func(t *testing.T) {
		t.Parallel()
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		s := &store{}
		_, err := write(3).Provide(s).Call(ctx, "k", []string{"a"})
		wantError(t, err, 0, fold.Reading, false)
		if !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want a cancelled context", err)
		}
		wantOps(t, s)
	})
	t.Run("during the read", func(t *testing.T) {
		t.Parallel()
		ctx, cancel := context.WithCancel(t.Context())
		s := &store{onRead: func(int) error { cancel(); return nil }}
		_, err := write(3).Provide(s).Call(ctx, "k", []string{"a"})
		wantError(t, err, 1, fold.Stepping, false)
		wantOps(t, s, "read")
	})
	t.Run("during the read of a replay", func(t *testing.T) {
		t.Parallel()
		ctx, cancel := context.WithCancel(t.Context())
		s := &store{record: record{1, []string{"a"}}, onRead: func(int) error { cancel(); return nil }}
		assert.NoError(t, assert.Err(write(3).Provide(s).Call(ctx, "k", []string{"a"}))) // Nothing was left to do.
	})
	t.Run("during a write that succeeds", func(t *testing.T) {
		t.Parallel()
		ctx, cancel := context.WithCancel(t.Context())
		s := &store{onWrite: func(int) error { cancel(); return nil }}
		if _, err := write(3).Provide(s).Call(ctx, "k", []string{"a"}); err != nil {
			t.Errorf("got %v: a nil error is success even if the context has ended", err)
		}
	})
	t.Run("during a write that fails", func(t *testing.T) {
		t.Parallel()
		ctx, cancel := context.WithCancel(t.Context())
		s := &store{onWrite: func(int) error { cancel(); return &storeError{"unknown", false} }}
		_, err := write(3).Provide(s).Call(ctx, "k", []string{"a"})
		wantError(t, err, 1, fold.Writing, true)
		if _, ok := errors.AsType[*storeError](err); !ok || !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want the last failure beside the context's error", err)
		}
		wantOps(t, s, "read", "write")
	})
}

func TestDeadlineEndsTheBackoff(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
		defer cancel()
		s := &store{onWrite: func(int) error { return conflict }}
		w := write(0)
		w.Retry = schedule.Spaced(time.Minute)
		began := time.Now()
		_, err := w.Provide(s).Call(ctx, "k", []string{"a"})
		wantError(t, err, 2, fold.Writing, false)
		if !errors.Is(err, conflict) || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want conflict and deadline", err)
		}
		if took := time.Since(began); took != 90*time.Second {
			t.Errorf("took %v, want the deadline", took)
		}
	})
}

func TestUserFunctionsGetTheCallersContext(t *testing.T) {
	t.Parallel()
	type key struct{}
	s := &store{}
	ctx := context.WithValue(t.Context(), key{}, "here")
	assert.Must(t, assert.Err(write(0).Provide(s).Call(ctx, "k", []string{"a"})))
	for _, c := range s.contexts {
		if c.Value(key{}) != "here" {
			t.Error("an operation did not get the caller's context")
		}
	}
}

func TestRunAnswersTheStoredRecord(t *testing.T) {
	t.Parallel()
	s := &store{record: record{4, []string{"x"}}}
	w, stored := write(0), record{}
	_, err := w.Run(s, t.Context(), "k", []string{"a"}, &stored)
	if err != nil || stored.version != 5 {
		t.Errorf("got version %d, %v, want what Write answered: 5", stored.version, err)
	}
	_, err = w.Run(s, t.Context(), "k", []string{"a"}, &stored)
	if err != nil || stored.version != 5 || s.count("write") != 1 {
		t.Errorf("got version %d, %v, want what was read: 5", stored.version, err)
	}
}

func TestNilFunctionsPanicByName(t *testing.T) {
	t.Parallel()
	type FW = fold.FoldWrite[*store, *storeError, string, string, string, record, string]
	tests := []struct {
		field string
		clear func(*FW)
	}{
		{"ID", func(f *FW) { f.ID = nil }},
		{"Read", func(f *FW) { f.Read = nil }},
		{"Step", func(f *FW) { f.Step = nil }},
		{"Write", func(f *FW) { f.Write = nil }},
	}
	for _, tt := range tests {
		f := write(0)
		tt.clear(&f)
		assert.Panics(t, "FoldWrite."+tt.field+" is nil", func() { f.Provide(&store{}) })
		assert.Panics(t, "FoldWrite."+tt.field+" is nil", func() { fold.New[*storeError](f.ID, f.Read, f.Step, f.Write, f.Retry) })
	}
}

func TestErrorsHoldNoInputs(t *testing.T) {
	t.Parallel()
	w := write(0)
	w.Step = func(record, string) (record, string, bool) { panic(struct{ secret string }{"hunter2"}) }
	_, err := w.Provide(&store{}).Call(t.Context(), "k", []string{"hunter2"})
	if strings.Contains(err.Error(), "hunter2") || !strings.Contains(err.Error(), "k") {
		t.Errorf("got %q, want the key and no input", err)
	}
}
