package records

import (
	"context"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/sim/internal/store"
)

var (
	refused = (store.Request{Op: store.Commit, Key: "k"}).Failed(backends.ErrRefused)
	lost    = (store.Request{Op: store.Commit, Key: "k"}).Failed(backends.ErrUnknown)
	other   = (store.Request{Op: store.Project, Key: "k"}).Failed(backends.ErrRefused)
)

// stage is a process that has made a call without a fault: the log and the view are a and b. A test says
// what the process saw instead, and what the call returned.
type stage struct {
	*process
	outs []Outcome
	err  error
	left projected.Projection[store.ID]
}

func newStage(layout Layout, c Call) *stage {
	w := newWorld(Scenario{Layout: layout, Retries: 1, Processes: []Process{{Name: "w", Calls: []Call{c}}}})
	p := w.processes[0]
	p.call.reset(c)
	log := []store.ID{0, 1}
	cell := w.store.Cell("k")
	*cell = store.Cell{Record: store.Record{Version: 2, Log: log}, View: log, Stored: 2}
	both := setOf(log)
	p.call.read, p.call.last, p.call.known, p.call.shown, p.call.cleared = true, both, both, both, true
	p.call.held, p.call.holds = cell.Record, true
	p.call.ownStored, p.call.path, p.call.expected = 2, []byte("rcp"), []byte("rcp")
	return &stage{process: p, outs: []Outcome{{Status: projected.Projected}, {Status: projected.Projected, Result: 1}}}
}

// fails makes the call answer committed for its first input, with a cause, when so many operations failed
// with last.
func (s *stage) fails(faults int, last, cause error) {
	s.call.faults, s.call.lastErr = faults, last
	s.outs[0].Status, s.outs[0].Err = projected.Committed, cause
}

// gaveUp makes the call fail when so many operations failed with last.
func (s *stage) gaveUp(faults int, last, err error) {
	s.call.faults, s.call.lastErr, s.err = faults, last, err
}

// TestReturnLaws has what calls return, each with the law that it breaks.
func TestReturnLaws(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name   string
		layout Layout
		play   func(*stage)
		want   string
	}{
		{"right", WholeRecord, func(*stage) {}, ""},
		{"an answer too few", WholeRecord, func(s *stage) { s.outs = s.outs[:1] }, "truth: w: 1 answers for 2 inputs"},
		{"no status", WholeRecord, func(s *stage) { s.outs[0].Status = 0 }, "truth: w: a answered with no status"},
		{"another position", WholeRecord, func(s *stage) { s.outs[0].Result = 1 }, "truth: w: a answered to be at 1 and is at 0"},
		{"an entry that it never saw", WholeRecord, func(s *stage) { s.call.known = setOf([]store.ID{1}) }, "evidence: w: a answered projected, which the call has never seen in the log"},
		{"projected with a cause", WholeRecord, func(s *stage) { s.outs[1].Err = refused }, "truth: w: b answered projected with a cause"},
		{"projected, and not in the view", WholeRecord, func(s *stage) { s.w.store.Cell("k").View = []store.ID{0} }, "truth: w: b answered projected, and the view is [a]"},
		{"projected, which it does not know", WholeRecord, func(s *stage) { s.call.shown = setOf([]store.ID{0}) }, "evidence: w: b answered projected, which the call does not know"},
		{"projected, and the marker may be there", WholeRecord, func(s *stage) { s.call.cleared = false }, "evidence: w: answered projected, and does not know the marker to be cleared"},
		{"projected, and the marker may be there, since a row failed", Rows, func(s *stage) {
			s.call.cleared, s.call.rowErrs, s.call.faults = false, []rowErr{{2, refused}}, 1
		}, ""},
		{"projected, and the marker may be there, since the caller left", WholeRecord, func(s *stage) { s.call.cleared, s.call.cancelled = false, true }, ""},
		{"committed after every try", WholeRecord, func(s *stage) { s.fails(3, refused, refused) }, ""},
		{"committed after too few tries", WholeRecord, func(s *stage) { s.fails(2, refused, refused) }, "succeeds: w: a answered committed after 2 disturbances with 1 retries"},
		{"committed after too few tries since it was settled", WholeRecord, func(s *stage) { s.fails(4, refused, refused); s.call.settledAt = 2 }, "succeeds: w: a answered committed after 2 disturbances with 1 retries"},
		{"committed with another cause", WholeRecord, func(s *stage) { s.fails(3, refused, other) }, "truth: w: a answered committed with another cause than the last error"},
		{"committed without a cause", WholeRecord, func(s *stage) { s.fails(3, nil, nil) }, "truth: w: a answered committed without a cause"},
		{"committed without a view", LogOnly, func(s *stage) { s.fails(0, nil, nil); s.outs[1].Status = projected.Committed }, ""},
		{"committed with the cause of its row", Rows, func(s *stage) { s.fails(1, other, refused); s.call.rowErrs = []rowErr{{0, refused}} }, ""},
		{"committed with another cause than that of its row", Rows, func(s *stage) { s.fails(1, other, other); s.call.rowErrs = []rowErr{{0, refused}} }, "truth: w: a answered committed with another cause than that of its row"},
		{"committed when the caller left", WholeRecord, func(s *stage) { s.fails(0, nil, context.Canceled); s.call.cancelled = true }, ""},

		{"failed after every try", WholeRecord, func(s *stage) { s.gaveUp(2, refused, refused) }, ""},
		{"failed after too few tries", WholeRecord, func(s *stage) { s.gaveUp(1, refused, refused) }, "succeeds: w: failed after 1 disturbances with 1 retries"},
		{"failed after the commit", WholeRecord, func(s *stage) { s.gaveUp(2, refused, refused); s.call.committed = true }, "acknowledged: w: failed after its commit was acknowledged"},
		{"failed with another error", WholeRecord, func(s *stage) { s.gaveUp(2, refused, other) }, "truth: w: failed with another error than its last"},
		{"failed, and says that it may be written", WholeRecord, func(s *stage) { s.gaveUp(2, lost, lost) }, "truth: w: failed with outcome unknown = true, and it is false"},
		{"failed, and says that it is not written", WholeRecord, func(s *stage) { s.gaveUp(2, refused, refused); s.call.unknown = true }, "truth: w: failed with outcome unknown = false, and it is true"},
		{"failed, and may be written", WholeRecord, func(s *stage) { s.gaveUp(2, lost, lost); s.call.unknown = true }, ""},
		{"failed because the caller left", WholeRecord, func(s *stage) { s.gaveUp(0, nil, context.Canceled); s.call.cancelled, s.call.unknown = true, true }, ""},
		{"failed when the caller left", WholeRecord, func(s *stage) { s.gaveUp(0, nil, refused); s.call.cancelled = true }, "truth: w: failed after its caller left without saying so"},
		{"failed in a panic", WholeRecord, func(s *stage) { s.gaveUp(0, nil, other); s.call.panicked = true }, ""},

		{"a longer way", WholeRecord, func(s *stage) { s.call.path = []byte("rcrp") }, "cost: w: an undisturbed call took the path rcrp and not rcp"},
		{"a longer way after a fault", WholeRecord, func(s *stage) { s.call.path, s.call.faults = []byte("rcrp"), 1 }, ""},
		{"a longer way after a write of another", WholeRecord, func(s *stage) { s.call.path, s.call.ownStored = []byte("rcrp"), 1 }, ""},
		{"a longer way after a row of another", Rows, func(s *stage) { s.call.path, s.call.ownRows = []byte("rcrp"), 1 }, ""},
		{"a longer way when the caller left", WholeRecord, func(s *stage) { s.call.path, s.call.cancelled = []byte("r"), true }, ""},
		{"as many tries as may be", Rows, func(s *stage) { s.call.path, s.call.faults = []byte("rcrcmrmrm"), 1 }, ""},
		{"a commit too many", WholeRecord, func(s *stage) { s.call.path, s.call.faults = []byte("rcrcc"), 1 }, "cost: w: more tries than the schedule allows: rcrcc"},
		{"a projection too many", WholeRecord, func(s *stage) { s.call.path, s.call.faults = []byte("rcpppp"), 1 }, "cost: w: more tries than the schedule allows: rcpppp"},
		{"a look at the rows too many", Rows, func(s *stage) { s.call.path, s.call.faults = []byte("rcmmmm"), 1 }, "cost: w: more tries than the schedule allows: rcmmmm"},
		{"a read too many", WholeRecord, func(s *stage) { s.call.path, s.call.faults = []byte("rrrrr"), 1 }, "cost: w: more tries than the schedule allows: rrrrr"},
		{"dead", WholeRecord, func(s *stage) { s.dead, s.outs = true, nil }, ""},
	}
	for _, test := range tests {
		s := newStage(test.layout, Submit("k", "ab"))
		test.play(s)
		s.w.answered(s.process, s.outs, s.err)
		if got := s.w.violation.Brief(); got != test.want {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}

// TestSweepLaws has what the visit of a sweeper returns.
func TestSweepLaws(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name string
		play func(*stage)
		want string
	}{
		{"complete", func(*stage) {}, ""},
		{"without a read", func(s *stage) { s.call.read = false }, "evidence: w: resume answered without having read"},
		{"complete, and the view is not", func(s *stage) { s.w.store.Cell("k").View = []store.ID{0} }, "truth: w: resume answered complete, and the view is [a]"},
		{"complete, which it does not know", func(s *stage) { s.call.shown = 0 }, "evidence: w: resume answered complete, which it does not know"},
		{"complete, and the marker may be there", func(s *stage) { s.call.cleared = false }, "evidence: w: resume answered complete, which it does not know"},
		{"a row is left", func(s *stage) {
			s.w.store.Cell("k").View = []store.ID{0}
			s.call.cleared, s.call.rowErrs, s.call.faults = false, []rowErr{{1, refused}}, 1
			s.left = projected.Projection[store.ID]{1: refused}
		}, ""},
		{"a row is left that did not fail", func(s *stage) { s.left = projected.Projection[store.ID]{1: refused} }, "truth: w: resume left b, whose row did not fail"},
		{"a row is left with another cause", func(s *stage) {
			s.left = projected.Projection[store.ID]{1: other}
			s.call.rowErrs = []rowErr{{1, refused}}
		}, "truth: w: resume left b with another cause than that of its row"},
		{"a row is left when the caller left", func(s *stage) { s.left = projected.Projection[store.ID]{1: other}; s.call.cancelled = true }, ""},
		{"failed after every try", func(s *stage) { s.gaveUp(2, refused, refused) }, ""},
		{"failed after too few tries", func(s *stage) { s.gaveUp(1, refused, refused) }, "succeeds: w: resume failed after 1 disturbances with 1 retries"},
		{"a read too many", func(s *stage) { s.call.path, s.call.faults = []byte("rrr"), 1 }, "cost: w: more tries than the schedule allows: rrr"},
		{"dead", func(s *stage) { s.dead, s.call.read = true, false }, ""},
	}
	for _, test := range tests {
		s := newStage(Rows, Resume("k"))
		test.play(s)
		s.w.resumed(s.process, s.left, s.err)
		if got := s.w.violation.Brief(); got != test.want {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}

// TestRequestLaws has operations that a call may ask for when it has read the log a b.
func TestRequestLaws(t *testing.T) {
	t.Parallel()
	held := store.Record{Version: 2, Log: []store.ID{0, 1}}
	pending := store.Record{Version: 2, Marker: 1, Log: held.Log}
	older := store.Record{Version: 1, Log: held.Log}
	commit := func(held store.Record, log ...store.ID) store.Request {
		return store.Request{Op: store.Commit, Key: "k", Held: held, Log: log}
	}
	tests := []struct {
		name string
		play func(*call)
		r    store.Request
		want string
	}{
		{"a commit", nil, commit(held, 0, 1, 2, 3), ""},
		{"a commit of some", nil, commit(held, 0, 1, 3), ""},
		{"a commit out of order", nil, commit(held, 0, 1, 3, 2), "order: w: a commit of [a b d c] to [a b], which is not the order of the batch"},
		{"a commit of nothing", nil, commit(held, 0, 1), "cost: w: a commit that changes nothing"},
		{"a commit for an older record", nil, commit(older, 0, 1, 2), "fresh: w: a commit for another record than the call saw last"},
		{"a commit for another marker", nil, commit(pending, 0, 1, 2), "fresh: w: a commit for another record than the call saw last"},
		{"a commit for another log", nil, commit(store.Record{Version: 2, Log: held.Log[:1]}, 0, 2), "fresh: w: a commit for another record than the call saw last"},
		{"a commit after a read that failed", func(c *call) { c.holds = false }, commit(held, 0, 1, 2), "fresh: w: a commit for another record than the call saw last"},
		{"a read after the caller left", func(c *call) { c.cancelled = true }, store.Request{Op: store.Read, Key: "k"}, "cancelled: w: a read after the caller had left"},
		{"a read after a panic", func(c *call) { c.panicked = true }, store.Request{Op: store.Read, Key: "k"}, "contained: w: a read after a panic"},
		{"a projection", func(c *call) { c.held = pending }, store.Request{Op: store.Project, Key: "k", Held: pending}, ""},
		{"a projection of what is not pending", nil, store.Request{Op: store.Project, Key: "k", Held: held}, "cost: w: a projection of a record that is not pending"},
		{"a look at the rows of what is not pending", nil, store.Request{Op: store.Missing, Key: "k", Held: held}, "cost: w: a projection of a record that is not pending"},
		{"a put", func(c *call) { c.fresh, c.missing = true, setOf(held.Log) }, store.Request{Op: store.Put, Key: "k", Row: 1}, ""},
		{"a put without a look", func(c *call) { c.missing = setOf(held.Log) }, store.Request{Op: store.Put, Key: "k", Row: 1}, "cost: w: put b without asking which rows are missing"},
		{"a put of what is there", func(c *call) { c.fresh, c.missing = true, setOf(held.Log[:1]) }, store.Request{Op: store.Put, Key: "k", Row: 1}, "cost: w: put b, which is in the view"},
	}
	for _, test := range tests {
		s := newStage(Rows, Submit("k", "cd"))
		if test.play != nil {
			test.play(&s.call)
		}
		s.w.asked(s.process, test.r)
		if got := s.w.violation.Brief(); got != test.want {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}
