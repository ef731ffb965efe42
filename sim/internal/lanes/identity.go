package lanes

import (
	"github.com/goferry/goferry/sim/internal/explore"
	"github.com/goferry/goferry/sim/internal/store"
)

// observe adds a reply of the store to what has happened to p.
func (p *process) observe(r store.Request, a answer) {
	p.observed.Add(event(serve, int(r.Op)))
	p.observed.Text(r.Key)
	p.observed.Add(uint64(a.defect))
	if a.Err != nil {
		p.observed.Add(1)
	}
	p.observed.Record(a.Record)
}

// Identity is the same for two states from which the same can happen: what a process will do
// follows from what has happened to it, in its order. How the steps of two processes were
// interleaved does not matter but for the store.
func (w *world) Identity() uint64 {
	var d store.Digest
	for i, key := range w.store.Keys() {
		d.Add(uint64(i))
		c := w.store.Cell(key)
		d.Record(c.Record)
		d.IDs(c.View)
	}
	for _, p := range w.processes {
		d.Add(uint64(p.observed))
	}
	for _, n := range []int{w.left.Faults, w.left.Cancels, w.left.Ticks, w.left.Moments, w.left.Closes} {
		d.Add(uint64(n))
	}
	if w.s.Limits.Preemptions != explore.Unbounded && w.last != nil {
		d.Add(uint64(w.last.index)<<16 | uint64(w.preemptions))
	}
	return uint64(d)
}
