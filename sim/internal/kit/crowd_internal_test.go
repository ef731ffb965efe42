package kit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
	"math/rand/v2"
	"regexp"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/schedule"
)

// frozen returns a store that holds one state for every key. Only a sweep changes it.
func frozen(held State) *Store {
	store := &Store{
		ID:      func(_ any, n int) any { return string(rune('a' + n)) },
		Read:    func(context.Context, any) (any, error) { return nil, nil },
		View:    func(context.Context, any) ([]any, error) { return held.View, nil },
		Log:     func(any) []any { return held.Log },
		Want:    func(any) []any { return held.want },
		Pending: func(any) bool { return held.Pending },
		PendingKeys: func(context.Context) iter.Seq2[any, error] {
			return func(yield func(any, error) bool) {
				if held.Pending {
					yield("k", nil)
				}
			}
		},
	}
	store.Resume = func(do Do, _ schedule.Schedule, ctx context.Context, key any) (map[any]error, error) {
		if _, err := store.read(do, ctx, key); err != nil || !held.Pending {
			return nil, err
		}
		return nil, do(ctx, Op{Kind: Project, Run: func(context.Context) error {
			held.View, held.Pending = held.Log, false
			return nil
		}})
	}
	return store
}

// TestComplete has what a store may hold when three entries were acknowledged.
func TestComplete(t *testing.T) {
	t.Parallel()
	sweeps := func(left map[any]error, err error) func(*Store) {
		return func(s *Store) {
			s.Resume = func(Do, schedule.Schedule, context.Context, any) (map[any]error, error) { return left, err }
		}
	}
	tests := []struct {
		name  string
		held  State
		spoil func(*Store)
		want  string
	}{
		{"all", holds("abc", "a", true), nil, ""},
		{"one too few", holds("ab", "", true), nil, "acknowledged increments add up: 3 entries were acknowledged, and the log has 2, of which 2 are different"},
		{"one twice", holds("aba", "", true), nil, "acknowledged increments add up: 3 entries were acknowledged, and the log has 3, of which 2 are different"},
		{"not pending, and a row too few", holds("abc", "ab", false), nil, "a record that is not pending has a complete view: the record is not pending, but the view is [\"a\" \"b\"] and the log [\"a\" \"b\" \"c\"]"},
		{"unreadable", holds("abc", "", true), func(s *Store) {
			s.View = func(context.Context, any) ([]any, error) { return nil, errors.New("no") }
		}, "the view can be read at any moment: between two operations, Kit.View failed: no"},
		{"a sweep that fails", holds("abc", "", true), sweeps(nil, errors.New("no")), "an operation that nobody disturbs succeeds: a sweep left 0 entries pending, although nobody else used the key: no"},
		{"a sweep that leaves an entry", holds("abc", "", true), sweeps(map[any]error{"c": nil}, nil), "an operation that nobody disturbs succeeds: a sweep left 1 entries pending, although nobody else used the key: <nil>"},
	}
	for _, test := range tests {
		store := frozen(test.held)
		if test.spoil != nil {
			test.spoil(store)
		}
		v := crowd{ctx: t.Context(), store: store, key: "k"}.complete(3)
		if textOf(v) != test.want || v != nil && v.History != nil {
			t.Errorf("%s: got %q, want %q and no history", test.name, textOf(v), test.want)
		}
	}
}

// TestWatch has what a reader may see while others write.
func TestWatch(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name string
		seen []State
		err  error // of the last read
		want string
	}{
		{"it grows", []State{holds("a", "", true), holds("ab", "a", true), holds("ab", "ab", false)}, nil, ""},
		{"a log that shrinks", []State{holds("ab", "a", true), holds("a", "a", true)}, nil, "a reader never sees the store go back: a reader read 2 entries in the log and 1 in the view, and after that only 1 and 1"},
		{"a view that shrinks", []State{holds("abc", "ab", true), holds("abc", "a", true)}, nil, "a reader never sees the store go back: a reader read 3 entries in the log and 2 in the view, and after that only 3 and 1"},
		{"not pending, and a view that lags", []State{holds("abc", "ax", false)}, nil, "a record that is not pending has a complete view: a reader read a record with 3 entries that was not pending, and after it a view with only 1 of them"},
		{"a read that fails", []State{holds("a", "", true)}, errors.New("no"), "an operation that nobody disturbs succeeds: the record could not be read while others wrote: no"},
	}
	for _, test := range tests {
		ctx, stop := context.WithCancel(t.Context())
		n := 0
		store := &Store{
			Read: func(context.Context, any) (record any, err error) {
				if n++; n == len(test.seen) {
					stop()
					err = test.err
				}
				return test.seen[n-1], err
			},
			View:    func(context.Context, any) ([]any, error) { return test.seen[n-1].View, nil },
			Log:     func(record any) []any { return record.(State).Log },
			Want:    func(record any) []any { return record.(State).want },
			Pending: func(record any) bool { return record.(State).Pending },
		}
		var found first
		if (crowd{ctx: t.Context(), store: store}).watch(ctx, &found); textOf(found.v) != test.want {
			t.Errorf("%s: got %q, want %q", test.name, textOf(found.v), test.want)
		}
		stop()
	}
}

var key = regexp.MustCompile(`"key\d+"`)

// TestCrowds has stores in which one function fails, and what the parts say of them.
func TestCrowds(t *testing.T) {
	t.Parallel()
	no := errors.New("no")
	noReads := func(s *Store) { s.Read = func(context.Context, any) (any, error) { return nil, no } }
	noViews := func(s *Store) { s.View = func(context.Context, any) ([]any, error) { return nil, no } }
	noWrites := func(s *Store) { s.Write = func(context.Context, any, any, any) (any, error) { return nil, no } }
	// So many projections of one record succeed, and the others fail with err, or a failure of the user's.
	project := func(succeed int64, err error) func(*Store) {
		return func(s *Store) {
			var calls atomic.Int64
			s.Project = func(Do, context.Context, any, any) (map[any]error, error) {
				if calls.Add(1) <= succeed {
					return nil, nil
				}
				return nil, cmp.Or(err, s.Failure())
			}
		}
	}
	tests := []struct {
		name  string
		part  func(crowd) *Violation
		spoil func(*Store)
		want  string
	}{
		{"increments", crowd.increments, noWrites, "acknowledged increments add up: a call failed while others wrote to the same key: fold: write K (attempts: 1, outcome unknown): no"},
		{"readers", crowd.readers, noReads, "an operation that nobody disturbs succeeds: the record could not be read while others wrote: no"},
		{"readers of the view", crowd.readers, noViews, "the view can be read at any moment: while others wrote, Kit.View failed: no"},
		{"projections without a commit", crowd.projections, noWrites, "an operation that nobody disturbs succeeds: a commit failed: fold: write K (attempts: 1, outcome unknown): no"},
		{"no projection", crowd.projections, project(0, nil), "one of many projections lands: of 8 projections of the same record 0 succeeded"},
		{"two projections", crowd.projections, project(2, nil), "one of many projections lands: of 8 projections of the same record 2 succeeded"},
		{"projections that fail otherwise", crowd.projections, project(1, no), "a conflict is a typed failure: a projection that came second returned a *errors.errorString, which is not the failure type: no"},
		{"neighbours without a read", crowd.neighbours, noReads, "an operation that nobody disturbs succeeds: a read failed: no"},
		{"neighbours", crowd.neighbours, noWrites, "keys do not disturb one another: a commit failed although nobody else wrote to its key, while commits to another key were refused: no"},
		{"ends of contexts", crowd.cancelled, noReads, "an operation that nobody disturbs succeeds: a read failed: no"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				store := newShelf(t)
				c := crowd{ctx: t.Context(), store: store, key: store.NewKey(), effort: Effort{Virtual: true}}
				if v := test.part(c); v != nil {
					t.Errorf("a sound store: %v", v)
				}
				test.spoil(store)
				c.key = store.NewKey()
				if got := key.ReplaceAllString(textOf(test.part(c)), "K"); got != test.want {
					t.Errorf("got %q, want %q", got, test.want)
				}
			})
		})
	}
}

// A part is tried on new keys, for about a second, and at least once.
func TestOften(t *testing.T) {
	t.Parallel()
	for takes, want := range map[time.Duration]int{time.Millisecond: 20, 300 * time.Millisecond: 4, time.Minute: 1} {
		synctest.Test(t, func(t *testing.T) {
			keys := map[any]bool{}
			crowd{store: newShelf(t)}.often(20, func(c crowd) *Violation {
				time.Sleep(takes)
				keys[c.key] = true
				return nil
			})
			if len(keys) != want {
				t.Errorf("each takes %v: got %d keys, want %d", takes, len(keys), want)
			}
		})
	}
}

// TestEndsOfContexts has what commits returned whose contexts ended, when the log is abc.
func TestEndsOfContexts(t *testing.T) {
	t.Parallel()
	sure, unsure := &rejection{sure: true}, &rejection{}
	tests := []struct {
		name string
		errs []error
		want string
	}{
		{"right", []error{nil, unsure, nil, sure, unsure}, ""},
		{"refused and there", []error{nil, sure, nil}, "a definite refusal wrote nothing: the error of a commit whose context ended says that nothing was written (rejected), but it was written"},
		{"accepted and not there", []error{nil, nil, nil, nil}, "an answered write is read back: a commit succeeded just before its context ended, and its entry is not in the log"},
	}
	for _, test := range tests {
		var found first
		c := canceller{crowd: crowd{ctx: t.Context(), store: frozen(holds("abc", "", true)), key: "k"}, found: &found, errs: test.errs}
		if c.check(); textOf(found.v) != test.want {
			t.Errorf("%s: got %q, want %q", test.name, textOf(found.v), test.want)
		}
	}
}

// About half of the contexts end too early, however long a commit takes.
func TestContextsEndInTime(t *testing.T) {
	t.Parallel()
	for _, takes := range []time.Duration{50 * time.Microsecond, 3 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			store := newShelf(t)
			write := store.Write
			store.Write = func(ctx context.Context, key, read, next any) (any, error) {
				select {
				case <-time.After(takes):
					return write(ctx, key, read, next)
				case <-ctx.Done():
					return nil, ctx.Err()
				}
			}
			c := canceller{crowd: crowd{ctx: t.Context(), store: store, key: store.NewKey()}, longest: time.Millisecond, random: rand.New(rand.NewPCG(1, 1))}
			failed := 0
			for n := range 200 {
				if c.commit(n); c.errs[n] != nil {
					failed++
				}
			}
			if failed < 80 || failed > 140 {
				t.Errorf("a commit takes %v: got %d of 200 contexts that ended too early, want about half", takes, failed)
			}
		})
	}
}

// TestRecording has what the history of a client says of a read and of a commit on it: its value before
// and after, and its outcome.
func TestRecording(t *testing.T) {
	t.Parallel()
	const read = "read 1, "
	tests := []struct {
		name            string
		readErr, commit error
		unknown         int64 // outcomes before
		want            string
	}{
		{"done", nil, nil, 0, read + "commit 1 to 9: 0"},
		{"refused", nil, &rejection{sure: true}, 0, read + "commit 1 to 9: 1"},
		{"unknown", nil, &rejection{}, 0, read + "commit 1 to 9: 2 for ever"},
		{"many unknown outcomes", nil, nil, 2 * leavers, read + "commit 1 to 9: 0"},
		{"too many unknown outcomes", nil, nil, 2*leavers + 1, read},
		{"no read", errors.New("no"), nil, 0, ""},
	}
	for _, test := range tests {
		store := frozen(holds("a", "", true))
		store.Read = func(context.Context, any) (any, error) { return nil, test.readErr }
		store.Step = func(any, any, int) (any, bool) { return nil, true }
		store.Write = func(context.Context, any, any, any) (any, error) { return nil, test.commit }
		var h recording
		h.unknown.Store(test.unknown)
		h.access(crowd{ctx: t.Context(), store: store, key: "k"}, 2, 3, rand.New(rand.NewPCG(1, 1)))
		got, before := "", int64(0)
		for _, call := range h.calls {
			input, output := call.Input.(access), call.Output.(answer)
			if !input.commit {
				got += fmt.Sprintf("read %d, ", output.value)
			} else {
				got += fmt.Sprintf("commit %d to %d: %d", input.expect, input.become, output.outcome)
			}
			if call.Return == math.MaxInt64 {
				got += " for ever"
			}
			if call.ClientId != 2 || call.Call <= before || call.Return <= call.Call {
				t.Errorf("%s: client %d from %d to %d, want client 2 after %d", test.name, call.ClientId, call.Call, call.Return, before)
			}
			before = call.Return
		}
		if got != test.want {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}

// Some commits have a context that ends soon, until enough outcomes are unknown.
func TestLeavers(t *testing.T) {
	t.Parallel()
	for unknown, leave := range map[int64]bool{leavers - 1: true, leavers: false} {
		store, left := frozen(State{}), 0
		store.Step = func(any, any, int) (any, bool) { return nil, true }
		store.Write = func(ctx context.Context, _, _, _ any) (any, error) {
			if until, ok := ctx.Deadline(); ok && time.Until(until) < time.Millisecond {
				left++
			}
			return nil, nil
		}
		random := rand.New(rand.NewPCG(1, 1))
		for n := range 20 {
			var h recording
			h.unknown.Store(unknown)
			h.access(crowd{ctx: t.Context(), store: store, key: "k"}, 0, n, random)
		}
		if left > 0 != leave || left == 20 {
			t.Errorf("after %d unknown outcomes %d of 20 clients may leave, want some: %v", unknown, left, leave)
		}
	}
}
