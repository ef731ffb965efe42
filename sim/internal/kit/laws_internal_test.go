package kit

import (
	"context"
	"errors"
	"iter"
	"testing"
)

// letters returns one identity for each letter.
func letters(text string) []any {
	ids := make([]any, 0, len(text))
	for _, letter := range text {
		ids = append(ids, string(letter))
	}
	return ids
}

// textOf returns the law that was broken, and how.
func textOf(v *Violation) string {
	if v == nil {
		return ""
	}
	return v.Law.Name + ": " + v.Text
}

// holds returns a state in which the record wants all of its entries in the view.
func holds(log, view string, pending bool) State {
	return State{Log: letters(log), View: letters(view), want: letters(log), Pending: pending}
}

// TestStateLaws has changes of a record and its view that no write may make.
func TestStateLaws(t *testing.T) {
	t.Parallel()
	forgets := func(s State, want string) State { s.want = letters(want); return s }
	tests := []struct {
		name          string
		before, after State
		want          string
	}{
		{"nothing", State{}, State{}, ""},
		{"a commit", holds("a", "a", false), holds("ab", "a", true), ""},
		{"a projection", holds("ab", "a", true), holds("ab", "ba", false), ""},
		{"twice in the log", holds("a", "", true), holds("aba", "", true), "no entry is twice: the log is [\"a\" \"b\" \"a\"]"},
		{"twice in the view", holds("a", "a", true), holds("a", "aa", true), "no entry is twice: the view is [\"a\" \"a\"]"},
		{"an entry gone from the log", holds("ab", "", true), holds("bc", "", true), "what was written stays: the log was [\"a\" \"b\"] and is now [\"b\" \"c\"]"},
		{"an entry gone from the view", holds("ab", "ab", true), holds("ab", "b", true), "what was written stays: the view was [\"a\" \"b\"] and is now [\"b\"]"},
		{"an entry forgotten with its row", holds("ab", "a", true), forgets(holds("ab", "a", true), "b"), ""},
		{"an entry forgotten before its row", holds("ab", "a", true), forgets(holds("ab", "a", true), "a"), "a record keeps an entry until its row is in the view: the record had the rows [\"a\" \"b\"] and has now [\"a\"], and the view is [\"a\"]"},
		{"a row without an entry", holds("a", "", true), holds("a", "b", true), "the view shows only what the log holds: the view is [\"b\"] and the log [\"a\"]"},
		{"not pending, and a row too few", holds("ab", "a", true), holds("ab", "a", false), "a record that is not pending has a complete view: the record is not pending, but the view is [\"a\"] and the log [\"a\" \"b\"]"},
	}
	for _, test := range tests {
		s := &session{store: &Store{}, history: &History{}, state: test.after}
		if s.checkState(test.before); textOf(s.broken) != test.want {
			t.Errorf("%s: got %q, want %q", test.name, textOf(s.broken), test.want)
		}
	}
}

func TestSame(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		a, b string
		want bool
	}{{"", "", true}, {"ab", "ab", true}, {"ab", "ba", true}, {"ab", "a", false}, {"ab", "ac", false}, {"aab", "ab", false}, {"ab", "aa", false}} {
		if got, back := same(letters(test.a), letters(test.b)), same(letters(test.b), letters(test.a)); got != test.want || back != test.want {
			t.Errorf("%q and %q: got %v and %v, want %v", test.a, test.b, got, back, test.want)
		}
	}
}

// A server may refuse a read of the session because it is busy, but not three in a row.
func TestBusyReads(t *testing.T) {
	t.Parallel()
	for busy := range 4 {
		store := frozen(holds("a", "", true))
		reads := 0
		store.Read = func(context.Context, any) (any, error) {
			if reads++; reads <= busy {
				return nil, errors.New("busy")
			}
			return nil, nil
		}
		s := &session{store: store, key: "k", history: &History{}}
		if s.look(t.Context()); (s.broken == nil) != (busy < 3) {
			t.Errorf("%d reads failed: got %v", busy, s.broken)
		}
	}
}

// TestAnswerLaws has what operations returned, on a record that has changed twice since it was first
// seen, at stamp 1 1: its log, and then its marker.
func TestAnswerLaws(t *testing.T) {
	t.Parallel()
	var (
		now, oldMarks, oldLog = stamp{2, 2}, stamp{2, 1}, stamp{1, 2}
		held                  = func(log, view string, pending bool) State { s := holds(log, view, pending); s.stamp = now; return s }
		wrote                 = func(s State) State { s.logs++; return s }
		marked                = func(s State) State { s.marks++; return s }
		answers               = func(ids string, pending bool) func() ([]any, bool) {
			return func() ([]any, bool) { return letters(ids), pending }
		}
		refused = &rejection{sure: true}
		unsure  = &rejection{}
		plain   = errors.New("plain")
		pending = held("ab", "a", true)
		quiet   = held("ab", "ab", false)
	)
	tests := []struct {
		name          string
		op            Op
		seen          stamp
		before, after State
		err           error
		want          string
	}{
		{"a read", Op{Kind: Read, Answered: answers("ab", true)}, now, pending, pending, nil, ""},
		{"a read of less", Op{Kind: Read, Answered: answers("a", true)}, now, pending, pending, nil, "an answered write is read back: w read [\"a\"] (pending: true), and the store had [\"a\" \"b\"] (pending: true)"},
		{"a read with another marker", Op{Kind: Read, Answered: answers("ab", false)}, now, pending, pending, nil, "an answered write is read back: w read [\"a\" \"b\"] (pending: false), and the store had [\"a\" \"b\"] (pending: true)"},
		{"a read that fails", Op{Kind: Read}, now, pending, pending, refused, "an operation that nobody disturbs succeeds: the read of w failed, although no other write was in its way and no fault was injected: rejected"},

		{"missing", Op{Kind: Missing, IDs: letters("ab"), Answered: answers("b", false)}, now, pending, pending, nil, ""},
		{"missing says too little", Op{Kind: Missing, IDs: letters("ab"), Answered: answers("", false)}, now, pending, pending, nil, "missing names every row that is absent: missing returned [] to w for the entries [\"a\" \"b\"], and the view is [\"a\"]"},
		{"missing says too much", Op{Kind: Missing, IDs: letters("ab"), Answered: answers("ab", false)}, now, pending, pending, nil, ""},

		{"a put", Op{Kind: Put, IDs: letters("b")}, now, pending, held("ab", "ab", true), nil, ""},
		{"a put of nothing", Op{Kind: Put, IDs: letters("b")}, now, pending, pending, nil, "an answered write is read back: the put of w succeeded for the rows [\"b\"], and the view is [\"a\"]"},
		{"a put with too few errors", Op{Kind: Put, IDs: letters("b")}, now, pending, pending, &countError{0, 1}, "put answers one error per row: w got 0 errors for a put of 1 rows"},
		{"a put that fails", Op{Kind: Put, IDs: letters("b")}, oldLog, pending, pending, unsure, "an operation that nobody disturbs succeeds: the put of w failed, although no other write was in its way and no fault was injected: rejected"},

		{"a commit", Op{Kind: Commit, IDs: letters("abc"), Answered: answers("abc", true)}, now, quiet, wrote(held("abc", "ab", true)), nil, ""},
		{"a commit on an old log", Op{Kind: Commit, IDs: letters("abc"), Answered: answers("abc", true)}, oldLog, quiet, wrote(held("abc", "ab", true)), nil, "a stale commit is refused: w committed on a record that had been changed since it was read, and was not refused"},
		{"a commit of less", Op{Kind: Commit, IDs: letters("abc"), Answered: answers("abc", true)}, now, quiet, held("ab", "ab", true), nil, "an answered write is read back: the commit of w succeeded with the log [\"a\" \"b\" \"c\"], and a read after it returned [\"a\" \"b\"]"},
		{"a commit that returns less", Op{Kind: Commit, IDs: letters("abc"), Answered: answers("ab", true)}, now, quiet, wrote(held("abc", "ab", true)), nil, "an answered write is read back: the commit of w returned a record with the log [\"a\" \"b\"], and had been given [\"a\" \"b\" \"c\"]"},
		{"a commit that is not pending", Op{Kind: Commit, IDs: letters("abc"), Answered: answers("abc", true)}, now, quiet, wrote(held("abc", "abc", false)), nil, "a commit never moves the marker backwards: the record was not pending after the commit of w"},
		{"a commit that returns no marker", Op{Kind: Commit, IDs: letters("abc"), Answered: answers("abc", false)}, now, quiet, wrote(held("abc", "ab", true)), nil, "a commit never moves the marker backwards: the record was not pending after the commit of w"},
		{"a commit that fails", Op{Kind: Commit}, now, quiet, quiet, refused, "an operation that nobody disturbs succeeds: the commit of w failed, although no other write was in its way and no fault was injected: rejected"},
		{"a refused commit", Op{Kind: Commit}, oldLog, quiet, quiet, refused, ""},
		{"a refusal that wrote", Op{Kind: Commit}, oldLog, quiet, wrote(quiet), refused, "a definite refusal wrote nothing: the error of the commit of w says that nothing was written (rejected), but it was written"},
		{"a refusal that wrote a row", Op{Kind: Commit}, oldLog, pending, held("ab", "ab", true), refused, "a definite refusal wrote nothing: the error of the commit of w says that nothing was written (rejected), but it was written"},
		{"an unknown commit that wrote", Op{Kind: Commit}, oldLog, quiet, wrote(quiet), unsure, ""},
		{"a refusal of another type", Op{Kind: Commit}, oldLog, quiet, quiet, plain, "a conflict is a typed failure: the refused commit of w returned a *errors.errorString, which is not the failure type: plain"},

		{"a projection", Op{Kind: Project}, now, pending, marked(quiet), nil, ""},
		{"a projection of an old log", Op{Kind: Project}, oldLog, pending, marked(quiet), nil, "a stale projection is refused: the project of w was for a record that has been changed since, and was not refused"},
		{"a projection with an old marker", Op{Kind: Project}, oldMarks, pending, marked(quiet), nil, "every write gives a new fence: the project of w was for a record whose marker has been cleared since, and was not refused"},
		{"a projection that leaves the marker", Op{Kind: Project}, now, pending, pending, nil, "an answered write is read back: the project of w was answered, and the record is still pending"},
		{"a clear of an old log", Op{Kind: Clear}, oldLog, pending, marked(quiet), nil, "a stale projection is refused: the clear of w was for a record that has been changed since, and was not refused"},

		{"a delete", Op{Kind: Delete}, now, pending, wrote(held("", "", false)), nil, ""},
		{"a delete of a changed log", Op{Kind: Delete}, oldLog, pending, wrote(held("", "", false)), nil, "a deleted key begins a new life: w deleted a record that had been changed since it was read, and was not refused"},
		{"a delete of a changed marker", Op{Kind: Delete}, oldMarks, pending, wrote(held("", "", false)), nil, "a deleted key begins a new life: w deleted a record that had been changed since it was read, and was not refused"},
		{"a delete that leaves the log", Op{Kind: Delete}, now, pending, held("a", "", false), nil, "a deleted key begins a new life: w deleted the record, and after that the log is [\"a\"] and the view []"},
		{"a delete that leaves the view", Op{Kind: Delete}, now, pending, held("", "a", false), nil, "a deleted key begins a new life: w deleted the record, and after that the log is [] and the view [\"a\"]"},
		{"a delete that leaves the marker", Op{Kind: Delete}, now, pending, held("", "", true), nil, "a deleted key begins a new life: w deleted the record, and after that the log is [] and the view []"},

		{"a park", Op{Kind: Park}, now, pending, marked(pending), nil, ""},
		{"a park of a changed log", Op{Kind: Park}, oldLog, pending, marked(pending), nil, "a parked record is listed again by a commit: w parked a record that had been changed since it was read, and was not refused"},
		{"a park of a changed marker", Op{Kind: Park}, oldMarks, pending, marked(pending), nil, "a parked record is listed again by a commit: w parked a record that had been changed since it was read, and was not refused"},
		{"a park that clears the marker", Op{Kind: Park}, now, pending, marked(quiet), nil, "a parked record is listed again by a commit: the record was not pending any more when w had parked it"},
	}
	for _, test := range tests {
		store := &Store{Typed: func(err error) bool { _, ok := errors.AsType[*rejection](err); return ok }}
		s := &session{store: store, history: &History{}, state: test.after}
		if s.checkAnswer(t.Context(), "w", test.op, test.seen, test.before, test.err); textOf(s.broken) != test.want {
			t.Errorf("%s: got %q, want %q", test.name, textOf(s.broken), test.want)
		}
	}
}

// rejection is the user's type of failures. It may be sure that nothing was written.
type rejection struct{ sure bool }

func (r *rejection) Error() string    { return "rejected" }
func (r *rejection) NotWritten() bool { return r.sure }

// TestListingLaws has what a listing yields for a key that is pending, parked, or neither.
func TestListingLaws(t *testing.T) {
	t.Parallel()
	idle, pending, parked := State{}, State{Pending: true}, State{Pending: true, parked: true}
	tests := []struct {
		name   string
		state  State
		listed []any
		err    error
		want   string
	}{
		{"pending", pending, letters("jk"), nil, ""},
		{"pending and not listed", pending, letters("j"), nil, "every pending key is listed: the record of the key \"k\" is pending, and the key is not listed"},
		{"listed twice", pending, letters("kjk"), nil, "a listing has only pending keys: the key \"k\" is listed 2 times"},
		{"idle", idle, letters("j"), nil, ""},
		{"idle and listed", idle, letters("k"), nil, "a listing has only pending keys: the record of the key \"k\" is not pending, and the key is listed"},
		{"parked", parked, nil, nil, ""},
		{"parked and listed", parked, letters("k"), nil, "a listing has only pending keys: the record of the key \"k\" is parked, and the key is listed"},
		{"no listing", idle, nil, errors.New("no"), "the pending keys can be listed: the pending keys could not be listed: no"},
	}
	for _, test := range tests {
		store := &Store{PendingKeys: func(context.Context) iter.Seq2[any, error] {
			return func(yield func(any, error) bool) {
				for _, key := range test.listed {
					if !yield(key, nil) {
						return
					}
				}
				if test.err != nil {
					yield(nil, test.err)
				}
			}
		}}
		s := &session{store: store, key: "k", history: &History{}, state: test.state}
		if s.checkIndex(t.Context()); textOf(s.broken) != test.want {
			t.Errorf("%s: got %q, want %q", test.name, textOf(s.broken), test.want)
		}
	}
}

// TestWitness has what a store may hold when its writers are gone: inputs a and b were one call, and
// so were c and d.
func TestWitness(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name string
		acks []Ack
		rows bool
		held State
		want string
	}{
		{"nothing", nil, false, holds("", "", false), ""},
		{"all", []Ack{{0, 0, true}, {0, 1, true}, {0, 2, false}, {0, 3, false}}, false, holds("abcd", "ab", true), ""},
		{"more than was acknowledged", []Ack{{0, 0, true}, {0, 1, true}}, false, holds("abcd", "abcd", false), ""},
		{"less than was acknowledged", []Ack{{0, 2, false}, {0, 3, false}}, false, holds("ab", "ab", false), "what was answered is there after reopening: input 2 for the key \"k\" was acknowledged, and its identity \"c\" is not in the log, which has 2 entries"},
		{"what another key acknowledged", []Ack{{1, 2, false}}, false, holds("ab", "ab", false), ""},
		{"an entry projected and not in the view", []Ack{{0, 0, true}, {0, 1, true}}, false, holds("ab", "", true), "what was answered is there after reopening: input 0 for the key \"k\" was acknowledged as projected, and its identity \"a\" is not in the view, which has 0 entries"},
		{"half a commit", nil, false, holds("abc", "ab", true), "a write happens as a whole or not at all: inputs 2 and 3 for the key \"k\" were written in one call, but only one of their identities \"c\" and \"d\" is in [\"a\" \"b\" \"c\"]"},
		{"half a projection", nil, false, holds("abcd", "abc", true), "a write happens as a whole or not at all: inputs 2 and 3 for the key \"k\" were written in one call, but only one of their identities \"c\" and \"d\" is in [\"a\" \"b\" \"c\"]"},
		{"half a commit long after the last that was acknowledged", []Ack{{0, 150, false}}, false, holds("ab÷øĩ", "", true), "a write happens as a whole or not at all: inputs 200 and 201 for the key \"k\" were written in one call, but only one of their identities \"ĩ\" and \"Ī\" is in [\"a\" \"b\" \"÷\" \"ø\" \"ĩ\"]"},
		{"projected, and without a row", []Ack{{0, 0, true}}, false, State{Log: letters("ab")}, ""},
		{"half of the rows", nil, true, holds("abcd", "abc", true), ""},
		{"an entry twice", nil, false, holds("abab", "", true), "no entry is twice: the log is [\"a\" \"b\" \"a\" \"b\"]"},
		{"not pending, and not in the view", nil, false, holds("ab", "", false), "a record that is not pending has a complete view: the record is not pending, but the view is [] and the log [\"a\" \"b\"]"},
	}
	for _, test := range tests {
		store := frozen(test.held)
		if test.rows {
			store.Rows = &Rows{}
		}
		w := &Witness{keys: []any{"k"}}
		w.Acked(test.acks...)
		if got := w.Check(t.Context(), store); textOf(got) != test.want || got != nil && got.History != nil {
			t.Errorf("%s: got %q, want %q and no history", test.name, textOf(got), test.want)
		}
	}
}
