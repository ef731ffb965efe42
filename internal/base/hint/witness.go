package hint

import "sync/atomic"

// Witness is a fence that a writer has read together with the data on which its commit depends, such as
// the entry that sends a message. That data belongs to another key, so the commit's own fence does not cover it.
//
// A database that can lose acknowledged writes, as in a failover, must reject the commit with a conflict
// if the fence is from another history than its own, and call [Witness.Refute]. It does not matter whether
// the fence is still current. Other databases ignore witnesses. See backends/DESIGN.md#witnesses.
type Witness struct {
	fence   uint64
	refuted atomic.Bool
}

// NewWitness returns the witness of a fence from any namespace of the database, or nil for the fence 0.
func NewWitness(fence uint64) *Witness {
	if fence == 0 {
		return nil
	}
	return &Witness{fence: fence}
}

// Fence returns what was passed to [NewWitness].
func (w *Witness) Fence() uint64 { return w.fence }

// Refute records that the fence is from another history. The writer must then read its data again.
func (w *Witness) Refute() { w.refuted.Store(true) }

// Refuted reports whether Refute was called. w may be nil.
func (w *Witness) Refuted() bool { return w != nil && w.refuted.Load() }

// Witnessed returns c with w appended to its witnesses, unless w is nil or is already the last of them.
func (c Commit) Witnessed(w *Witness) Commit {
	repeated := len(c.Witnesses) > 0 && c.Witnesses[len(c.Witnesses)-1] == w
	if w != nil && !repeated {
		c.Witnesses = append(c.Witnesses, w)
	}
	return c
}
