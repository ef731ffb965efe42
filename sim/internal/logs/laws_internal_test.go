package logs

import (
	"context"
	"iter"
	"slices"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/sim/internal/explore"
)

// canned is a store that answers what a test says.
type canned struct {
	keeper
	log     log
	entries []entry
	left    map[string][]backends.Left
	listed  []string // the views that have the key on their list
}

func (c *canned) Read(context.Context, string) (log, error) { return c.log, nil }

func (c *canned) Entries(context.Context, string, int64, int64) iter.Seq2[entry, error] {
	return func(yield func(entry, error) bool) {
		for _, at := range c.entries {
			if !yield(at, nil) {
				return
			}
		}
	}
}

func (c *canned) Left(_ context.Context, _, view string) ([]backends.Left, error) {
	return c.left[view], nil
}

func (c *canned) Behind(_ context.Context, view string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		if slices.Contains(c.listed, view) {
			yield(key, nil)
		}
	}
}

// TestStoreLaws has a store in which an entry b was added to a, and the view of rows has caught up. Each
// change of what it then answers breaks a law.
func TestStoreLaws(t *testing.T) {
	t.Parallel()
	at := func(pos int64, id string) entry { return entry{Pos: pos, ID: id, Entry: id} }
	left := func(pos int64, parked bool) []backends.Left {
		return []backends.Left{{Pos: pos, Refusal: backends.Refusal{Parked: parked}}}
	}
	tests := []struct {
		name   string
		change func(h *history, c *canned)
		want   string
	}{
		{"all is well", func(*history, *canned) {}, ""},
		{"a gap", func(_ *history, c *canned) { c.entries[1].Pos = 2 }, "dense places: at 1 is {2 b b false}"},
		{"the identity of another", func(_ *history, c *canned) { c.entries[1].ID = "c" }, "dense places: at 1 is {1 c b false}"},
		{"an entry twice", func(_ *history, c *canned) { c.entries[1] = at(1, "a") }, "once per identity: \"a\" is twice in the log \"ab\""},
		{"an entry too few", func(_ *history, c *canned) { c.entries = c.entries[:1] }, "dense places: the entries were \"a\" and are \"a\", and the state is \"ab\""},
		{"a length of its own", func(_ *history, c *canned) { c.log.Len = 3 }, "dense places: the entries were \"a\" and are \"ab\", and the state is \"ab\""},
		{"an entry that was there is not", func(h *history, _ *canned) { h.log.State = "c" }, "dense places: the entries were \"c\" and are \"ab\", and the state is \"ab\""},
		{"no mark of a view", func(_ *history, c *canned) { c.log.Marks = c.log.Marks[:1] }, "no view is skipped: the log has no mark of the view \"state\""},
		{"a mark that goes back", func(h *history, c *canned) { h.log.Marks = []backends.Mark{{View: state, Shown: 2}} }, "views go forward: the mark of \"state\" was at 2 and is at 1, and the view shows 1"},
		{"a mark beyond the view", func(h *history, _ *canned) { h.views[rows] = "a" }, "views go forward: the mark of \"rows\" was at 1 and is at 2, and the view shows 1"},
		{"a mark beyond a refused entry", func(h *history, _ *canned) { h.views[rows], h.refused = "a", "b" }, "shown or left out: the mark of \"rows\" is at 2, and nothing is known of the entry at 1"},
		{"behind and not marked", func(_ *history, c *canned) { c.log.Marks[1].Behind = false }, "behind is listed: \"state\" shows 1 of 2 entries without \"\", and is not marked as behind"},
		{"behind and not listed", func(_ *history, c *canned) { c.listed = nil }, "behind is listed: \"state\" is at 1 of 2 entries and has left out [], and is listed: false"},
		{"listed and not behind", func(_ *history, c *canned) { c.listed = []string{rows, state} }, "behind is listed: \"rows\" is at 2 of 2 entries and has left out [], and is listed: true"},
		{"left out, and told so", func(h *history, c *canned) {
			h.views[rows], h.refused, c.left[rows] = "a", "b", left(1, false)
			c.log.Marks[0].Left, c.log.Marks[0].Behind, c.listed = 1, true, []string{rows, state}
		}, ""},
		{"left out and not marked", func(h *history, c *canned) {
			h.views[rows], h.refused, c.left[rows] = "a", "b", left(1, false)
			c.log.Marks[0].Left = 1
		}, "behind is listed: \"rows\" shows 2 of 2 entries without \"b\", and is not marked as behind"},
		{"parked and not listed", func(h *history, c *canned) {
			h.views[rows], h.refused, c.left[rows] = "a", "b", left(1, true)
			c.log.Marks[0].Left, c.log.Marks[0].Behind = 1, true
		}, ""},
		{"parked and listed", func(h *history, c *canned) {
			h.views[rows], h.refused, c.left[rows] = "a", "b", left(1, true)
			c.log.Marks[0].Left, c.log.Marks[0].Behind, c.listed = 1, true, []string{rows, state}
		}, "behind is listed: \"rows\" is at 2 of 2 entries and has left out [{1 {0001-01-01 00:00:00 +0000 UTC 0  true}}], and is listed: true"},
		{"parked, with an entry that nobody has tried", func(h *history, c *canned) {
			h.refused, c.left[state] = "a", left(0, true)
			c.log.Marks[1].Left, c.listed = 1, nil
		}, "behind is listed: \"state\" is at 1 of 2 entries and has left out [{0 {0001-01-01 00:00:00 +0000 UTC 0  true}}], and is listed: false"},
		{"left out without a refusal", func(_ *history, c *canned) {
			c.left[rows] = left(1, false)
			c.log.Marks[0].Left, c.log.Marks[0].Behind, c.listed = 1, true, []string{rows, state}
		}, "shown or left out: \"rows\" is at 2 and has left out \"b\" at 1"},
		{"left out beyond the mark", func(h *history, c *canned) { h.refused, c.left[state], c.log.Marks[1].Left = "b", left(1, false), 1 }, "shown or left out: \"state\" is at 1 and has left out \"b\" at 1"},
		{"trimmed as far as the views allow", func(_ *history, c *canned) { c.log.First, c.entries = 1, c.entries[1:] }, ""},
		{"trimmed before the view has it", func(_ *history, c *canned) { c.log.First, c.entries = 2, nil }, "kept until shown: the log begins at 2, and the view \"state\" is at 1 and has left out []"},
		{"trimmed what was left out", func(h *history, c *canned) {
			h.refused, c.left[state], c.log.Marks[1].Left = "a", left(0, false), 1
			c.log.First, c.entries = 1, c.entries[1:]
		}, "kept until shown: the log begins at 1, and the view \"state\" is at 1 and has left out [{0 {0001-01-01 00:00:00 +0000 UTC 0  false}}]"},
	}
	for _, test := range tests {
		h := newHistory(Scenario{}, explore.Coverage{})
		h.views = map[string]string{rows: "ab", state: "a"}
		h.log = log{State: "a", Len: 1, Marks: []backends.Mark{{View: rows, Shown: 1}, {View: state, Shown: 1}}}
		c := &canned{
			log:     log{State: "ab", Len: 2, Marks: []backends.Mark{{View: rows, Shown: 2}, {View: state, Shown: 1, Behind: true}}},
			entries: []entry{at(0, "a"), at(1, "b")},
			left:    map[string][]backends.Left{},
			listed:  []string{state},
		}
		h.store = c
		test.change(h, c)
		if h.check(); h.trace.Violation.Brief() != test.want {
			t.Errorf("%s: got %q, want %q", test.name, h.trace.Violation.Brief(), test.want)
		}
	}
}

// TestAnswerLaws has the answers of a call with a and b, of which the log has both and the view of the
// state has only a.
func TestAnswerLaws(t *testing.T) {
	t.Parallel()
	shown := func(at int64) outcome { return outcome{Status: projected.Projected, Result: at} }
	behind := func(at int64) outcome { return outcome{Status: projected.Committed, Result: at, Err: errRow} }
	undisturbed, disturbed, committed := call{ops: 4, expected: 4}, call{disturbed: true}, call{disturbed: true, committed: true}
	tests := []struct {
		name string
		call call
		outs []outcome
		err  error
		want string
	}{
		{"as it is", disturbed, []outcome{shown(0), behind(1)}, nil, ""},
		{"a failure", disturbed, nil, errRow, ""},
		{"a failure after the commit", committed, nil, errRow, "truth: p: 0 answers for \"ab\", and error no such row"},
		{"one answer too few", disturbed, []outcome{shown(0)}, nil, "truth: p: 1 answers for \"ab\", and error <nil>"},
		{"the answers of one another", disturbed, []outcome{behind(1), shown(0)}, nil, "truth: p: \"a\" is answered committed at 1, with cause no such row, and is at 0"},
		{"committed without a cause", disturbed, []outcome{shown(0), {Status: projected.Committed, Result: 1}}, nil, "truth: p: \"b\" is answered committed at 1, with cause <nil>, and is at 1"},
		{"projected with a cause", disturbed, []outcome{{Status: projected.Projected, Err: errRow}, behind(1)}, nil, "truth: p: \"a\" is answered projected at 0, with cause no such row, and is at 0"},
		{"projected, and a view has it not", disturbed, []outcome{shown(0), shown(1)}, nil, "truth: p: \"b\" is answered projected, and the view \"state\" has \"a\""},
		{"not projected, and nobody disturbed it", undisturbed, []outcome{shown(0), behind(1)}, nil, "few operations: p: a call that nobody disturbed took 4 operations and not 4, and returned [{{} projected 0 <nil>} {{} committed 1 no such row}], <nil>"},
		{"a failure, and nobody disturbed it", undisturbed, nil, errRow, "few operations: p: a call that nobody disturbed took 4 operations and not 4, and returned [], no such row"},
	}
	for _, test := range tests {
		h := newHistory(Scenario{}, explore.Coverage{})
		h.log.State, h.views = "ab", map[string]string{rows: "ab", state: "a"}
		p := &process{Process: Process{Name: "p"}, names: []string{rows, state}, call: test.call}
		if h.returned(p, "ab", test.outs, test.err); h.trace.Violation.Brief() != test.want {
			t.Errorf("%s: got %q, want %q", test.name, h.trace.Violation.Brief(), test.want)
		}
	}
	for ops, right := range map[int]bool{3: false, 4: true, 5: false} {
		h := newHistory(Scenario{}, explore.Coverage{})
		h.log.State, h.views = "a", map[string]string{rows: "a"}
		h.returned(&process{names: []string{rows}, call: call{ops: ops, expected: 4}}, "a", []outcome{shown(0)}, nil)
		if (h.trace.Violation == nil) != right {
			t.Errorf("%d operations instead of 4: got %v", ops, h.trace.Violation)
		}
	}
}

// faulty is a store with a commit, a move or a listing of its own.
type faulty struct {
	keeper
	commit func(read, next log) (log, error)
	move   func(read backends.Mark, next backends.Move) (backends.Mark, error)
	behind func(yield func(string, error) bool)
}

func (f *faulty) Commit(ctx context.Context, key string, read, next log) (log, error) {
	if f.commit != nil {
		return f.commit(read, next)
	}
	return f.keeper.Commit(ctx, key, read, next)
}

func (f *faulty) Move(ctx context.Context, key string, read backends.Mark, next backends.Move) (backends.Mark, error) {
	if f.move != nil {
		return f.move(read, next)
	}
	return f.keeper.Move(ctx, key, read, next)
}

func (f *faulty) Behind(ctx context.Context, view string) iter.Seq2[string, error] {
	if f.behind != nil {
		return f.behind
	}
	return f.keeper.Behind(ctx, view)
}

// TestHistoryLaws runs a writer that may crash and a sweeper, on stores with a fault.
func TestHistoryLaws(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name  string
		fault faulty
		want  string
	}{
		{"none", faulty{}, ""},
		{"every entry is said to be there", faulty{commit: func(log, log) (log, error) {
			return log{}, &backends.Error{Class: backends.ErrRefused, Err: backends.ErrCommitted}
		}}, "once per identity: commit +a: an entry that the log holds is added again"},
		{"nothing is ever listed", faulty{behind: func(func(string, error) bool) {}}, "behind is listed: \"rows\" is at 0 of 1 entries and has left out [], and is listed: false"},
		{"marks are acknowledged and never move", faulty{move: func(read backends.Mark, next backends.Move) (backends.Mark, error) {
			read.Shown = next.Shown
			return read, nil
		}}, "few operations: s: a call that nobody disturbed took 14 operations and not 8, and returned [], <nil>"},
		{"marks never move", faulty{move: func(backends.Mark, backends.Move) (backends.Mark, error) {
			return backends.Mark{}, &backends.Error{Class: backends.ErrConflict}
		}}, "views go forward: the mark of \"rows\", which is still at 0, does not move: conflict: the record is not the one that was read"},
	}
	for _, test := range tests {
		var found *explore.Violation
		explore.Search{}.Every(func(c explore.Chooser) bool {
			h := newHistory(Scenario{Crashes: 1}, explore.Coverage{})
			test.fault.keeper = h.store
			h.store = &test.fault
			for _, spec := range []Process{{Name: "w", Calls: []string{"a"}}, {Name: "s", Calls: []string{""}}} {
				p := h.start(spec)
				defer p.stop()
				h.processes = append(h.processes, p)
			}
			h.last = h.processes[0]
			explore.Play(h, c, nil)
			found = h.trace.Violation
			return found == nil
		})
		if found.Brief() != test.want {
			t.Errorf("%s: got %q, want %q", test.name, found.Brief(), test.want)
		}
	}
}

// TestAuditedLaw audits a log whose view has lost a row.
func TestAuditedLaw(t *testing.T) {
	t.Parallel()
	for lost, want := range map[string]string{"": "", "a": `audits tell the truth: auditor: an audit says that {Entries:2 Trimmed:0 Late:[] Missing:[a] Different:[] Orphaned:[]}`} {
		h := newHistory(Scenario{}, explore.Coverage{})
		run := func(spec Process) {
			p := h.start(spec)
			defer p.stop()
			for h.last = p; p.parked && h.trace.Violation == nil; {
				h.take(option{p: p})
			}
		}
		run(Process{Name: "w", Calls: []string{"ab"}})
		h.views[rows] = strings.ReplaceAll(h.views[rows], lost, "")
		run(Process{Name: "auditor", Calls: []string{""}, Audits: true})
		if got := h.trace.Violation.Brief(); got != want {
			t.Errorf("without %q: got %q, want %q", lost, got, want)
		}
	}
}

// TestTrace has what is printed of a history in which a reply is lost, a write lands late, and a row is
// refused until somebody mends the views.
func TestTrace(t *testing.T) {
	t.Parallel()
	h := newHistory(Scenario{Retries: 1, Faults: 2, Refused: "b", Preemptions: explore.Unbounded}, explore.Coverage{})
	for _, spec := range []Process{{Name: "w", Calls: []string{"ab"}}, {Name: "s", Calls: []string{""}}} {
		p := h.start(spec)
		defer p.stop()
		h.processes = append(h.processes, p)
	}
	h.last = h.processes[0]
	script := explore.Script{"w commit +ab reply lost", "w put rows a delayed", "put rows a lands", "views are mended"}
	h.trace.Schedule = explore.Play(h, &script, nil)
	if len(script) > 0 {
		t.Errorf("never on offer: %q", script)
	}
	h.trace.steps = h.trace.steps[:10]
	h.broke(Once, "%q is twice", "a")
	const want = `
#   step                     error                        log and marks                                             views
1   w read                   <nil>
2   w commit +ab reply lost  commit +ab: outcome unknown  ab rows 0 state 0                                         map[rows: state:]
3   w read                   <nil>                        ab rows 0 state 0                                         map[rows: state:]
4   w entries 0-2            <nil>                        ab rows 0 state 0                                         map[rows: state:]
5   w put rows a delayed     put rows a: outcome unknown  ab rows 0 state 0                                         map[rows: state:]
6   put rows a lands         <nil>                        ab rows 0 state 0                                         map[rows:a state:]
7   views are mended         <nil>                        ab rows 0 state 0                                         map[rows:a state:]
8   w put rows b             <nil>                        ab rows 0 state 0                                         map[rows:ab state:]
9   w move rows 0-0 stalled  <nil>                        ab rows 0 stalled by put rows a: outcome unknown state 0  map[rows:ab state:]
10  w put state ab           <nil>                        ab rows 0 stalled by put rows a: outcome unknown state 0  map[rows:ab state:ab]
sim: law "once per identity" broken: "a" is twice
schedule: []int{0, 4, 0, 0, 5, 2, 2, 0, 0, 0, 0}
`
	if got := "\n" + h.trace.String(); got != want {
		t.Errorf("got%s\nwant%s", got, want)
	}
}
