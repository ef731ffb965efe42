package logs

import (
	"fmt"
	"slices"
	"strings"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/sim/internal/explore"
	"github.com/goferry/goferry/sim/internal/store"
)

// The laws. Their comments give their names in docs/dev/laws.md.
const (
	Once      explore.Law = "once per identity"  // Law UniqueIDs
	Dense     explore.Law = "dense places"       // Law DenseOffsets
	Forward   explore.Law = "views go forward"   // Law MonotonicCheckpoints
	Behind    explore.Law = "behind is listed"   // Law DiscoverableBacklog
	Unskipped explore.Law = "no view is skipped" // Law EveryViewTracked
	LeftOut   explore.Law = "shown or left out"  // Law RecordedSkips
	// Truth (laws CommitDecides and IndividualOutcomes): a result is as it is in the store, an
	// entry that is answered projected is in the views, and a call does not fail after its commit.
	Truth explore.Law = "truth"
	// Cost (law MinimalIO): a call that nobody disturbs succeeds, with as many operations as it needs.
	Cost explore.Law = "few operations"
	// Finished (law ConcurrentRecovery): when the faults are over, one sweep completes every view,
	// also after the last late write.
	Finished explore.Law = "finished"
)

// broke notes the first violation, which ends the history.
func (h *history) broke(law explore.Law, format string, args ...any) {
	if h.trace.Violation == nil {
		h.trace.Violation = &explore.Violation{Law: law, Text: fmt.Sprintf(format, args...)}
	}
}

// check holds the store to the laws of states, after a write.
func (h *history) check() {
	was := h.log
	h.log, _ = h.store.Read(always, key) // It fails only if its context has ended.
	h.marked, h.shown = h.log.State, fmt.Sprint(h.views)
	entries := h.trimmed()
	for at := range h.store.Entries(always, key, 0, h.log.Len) {
		if at.Pos != int64(len(entries)) || at.ID != at.Entry {
			h.broke(Dense, "at %d is %v", len(entries), at)
		}
		if strings.Contains(entries, at.ID) {
			h.broke(Once, "%q is twice in the log %q", at.ID, h.log.State)
		}
		entries += at.Entry
	}
	if entries != h.log.State || int64(len(entries)) != h.log.Len || !strings.HasPrefix(entries, was.State) {
		h.broke(Dense, "the entries were %q and are %q, and the state is %q", was.State, entries, h.log.State)
	}
	for _, view := range h.registered {
		if _, ok := h.log.Mark(view); !ok && h.log.Len > 0 {
			h.broke(Unskipped, "the log has no mark of the view %q", view)
		}
	}
	for _, m := range h.log.Marks {
		h.marked += fmt.Sprintf(" %s %d", m.View, m.Shown)
		if m.Stall != "" {
			h.marked += " stalled by " + m.Stall
		}
		before, _ := was.Mark(m.View)
		left := h.leftOut(m)
		if shows := h.shows(m.View, left); m.Shown > shows && strings.Contains(h.refused, h.log.State[shows:shows+1]) {
			h.broke(LeftOut, "the mark of %q is at %d, and nothing is known of the entry at %d", m.View, m.Shown, shows)
		} else if m.Shown < before.Shown || m.Shown > shows {
			h.broke(Forward, "the mark of %q was at %d and is at %d, and the view shows %d", m.View, before.Shown, m.Shown, shows)
		}
		if (m.Shown < h.log.Len || left != "") && !m.Behind {
			h.broke(Behind, "%q shows %d of %d entries without %q, and is not marked as behind", m.View, m.Shown, h.log.Len, left)
		}
		h.checkListing(m)
	}
}

// checkListing holds the store to law ParkingLosesNothing: a view that is behind is listed, unless
// it lacks only entries that are parked.
func (h *history) checkListing(m backends.Mark) {
	left, _ := h.store.Left(always, key, m.View)
	given := len(left) > 0 && !slices.ContainsFunc(left, func(l backends.Left) bool { return !l.Parked })
	parked := given && m.Shown == h.log.Len
	if parked {
		h.marked += " parked"
		h.seen["parked"]++
	}
	listed := false
	for range h.store.Behind(always, m.View) {
		listed = true
	}
	if listed != (m.Behind && !parked) {
		h.broke(Behind, "%q is at %d of %d entries and has left out %v, and is listed: %v", m.View, m.Shown, h.log.Len, left, listed)
	}
}

// leftOut returns the entries that a view has left out. Each must be one whose row was refused for
// good, and before the mark.
func (h *history) leftOut(m backends.Mark) (entries string) {
	if m.Left == 0 {
		return ""
	}
	all, _ := h.store.Left(always, key, m.View)
	for _, left := range all {
		entry := h.log.State[left.Pos : left.Pos+1]
		if !strings.Contains(h.refused, entry) || left.Pos >= m.Shown {
			h.broke(LeftOut, "%q is at %d and has left out %q at %d", m.View, m.Shown, entry, left.Pos)
		}
		entries += entry
		if left.Parked {
			entry += "!" // What happens next depends on it.
		}
		h.marked += " without " + entry
	}
	return entries
}

// shows returns how many entries, from the first, are in a view or left out.
func (h *history) shows(view, left string) int64 {
	for i, l := range h.log.State {
		if !strings.ContainsRune(h.views[view]+left, l) {
			return int64(i)
		}
	}
	return h.log.Len
}

// call is what the laws remember of the call under way.
type call struct {
	die       func()       // ends its context
	observed  store.Digest // of everything that the call can know
	ops       int
	expected  int  // ops if nobody disturbs the call
	disturbed bool // by a fault, or by a write of others
	committed bool // a commit was acknowledged
}

// observe notes what the store returned for r, which follows from the log as it is now.
func (c *call) observe(r request, err error, log string) {
	c.observed.Text(r.text)
	if err != nil {
		c.disturbed = true
		c.observed.Text(err.Error())
	} else if r.op() == "left" {
		c.disturbed = true // Entries that are left out cost more.
		c.observed.Text(log)
	} else if r.op() != "put" {
		c.observed.Text(log)
	}
	c.committed = c.committed || err == nil && r.op() == "commit"
}

// cost returns how many operations the call takes that p is about to begin, if nobody disturbs it.
func (h *history) cost(p *process) (ops int) {
	switch {
	case p.Trims:
		return 1
	case p.Audits:
		if h.log.Len == h.log.First {
			return 1
		}
		return 3 // The log, its entries and their rows are read.
	}
	inputs, added, project := p.Calls[p.at], 0, 0
	for i, id := range inputs {
		if !strings.ContainsRune(h.log.State+inputs[:i], id) {
			added++
		}
	}
	for _, view := range p.names {
		mark, _ := h.log.Mark(view)
		missing := int(h.log.Len - max(mark.Shown, h.log.First)) // A new view begins where the log does.
		if missing+added == 0 {
			continue
		}
		if inputs != "" && !slices.Contains(h.registered, view) {
			project += 2 // The view is registered, and the log read again.
		}
		if view == state {
			project += 2 // One put and one move.
			continue
		}
		project += missing + added + pageCost(missing, added, mark.Stall != "")
	}
	switch {
	case added > 0:
		return 2 + project // A read and a commit.
	case inputs != "":
		return 1 + project
	case project > 0:
		ops = 1 + project
	}
	if p.Late {
		ops++ // The view is registered.
	}
	return ops + len(p.names) // Each is listed.
}

// returned checks what a call has returned. Those of a sweeper have no outcomes.
func (h *history) returned(p *process, inputs string, outs []outcome, err error) {
	c := &p.call
	if err != nil && c.committed || err == nil && len(outs) != len(inputs) {
		h.broke(Truth, "%s: %d answers for %q, and error %v", p.Name, len(outs), inputs, err)
	}
	shown := err == nil
	for i, out := range outs {
		id, projects := inputs[i:i+1], out.Status == projected.Projected
		shown = shown && projects
		if at := strings.Index(h.log.State, id); int64(at) != out.Result || projects != (out.Err == nil) {
			h.broke(Truth, "%s: %q is answered %v at %d, with cause %v, and is at %d", p.Name, id, out.Status, out.Result, out.Err, at)
		}
		for _, view := range p.names {
			if projects && !strings.Contains(h.views[view], id) {
				h.broke(Truth, "%s: %q is answered projected, and the view %q has %q", p.Name, id, view, h.views[view])
			}
		}
	}
	if !c.disturbed && (!shown || c.ops != c.expected) {
		h.broke(Cost, "%s: a call that nobody disturbed took %d operations and not %d, and returned %v, %v", p.Name, c.ops, c.expected, outs, err)
	}
}

// pageCost returns the operations of a view's pages, apart from their rows. After a stall the pages
// begin with one entry, and double.
func pageCost(missing, added int, stalled bool) (ops int) {
	size := missing + added
	if stalled {
		size = 1
	}
	for ; missing > 0; missing, size = missing-size, 2*size {
		ops += 2 // The entries are read, and the mark moves.
	}
	for ; added > 0; added, size = added-size, 2*size {
		ops++ // The call has these entries already.
	}
	return ops
}
