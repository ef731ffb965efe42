package proxy

import "sync/atomic"

// Outage passes some pieces, cuts the connections of the next ones, and passes the rest. It halves the replies before the
// first cut, so that this cut can come in the middle of one. Make one with [NewOutage], and give its Judge to [Proxy.Judge].
type Outage struct {
	toPass int // Only Judge uses it, for one piece at a time.
	length int
	cuts   atomic.Int64
	began  chan struct{}
}

// NewOutage returns an outage that begins after so many pieces, and makes length cuts.
func NewOutage(pieces, length int) *Outage {
	return &Outage{toPass: pieces, length: length, began: make(chan struct{})}
}

// Judge returns the verdict on the next piece.
func (o *Outage) Judge(from From) Verdict {
	if o.toPass > 0 {
		o.toPass--
		return Only(Server, Halve)(from)
	}
	if o.Cuts() == o.length {
		return Pass
	}

	if o.cuts.Add(1) == 1 {
		close(o.began)
	}
	return Cut
}

// Began returns a channel that is closed at the first cut.
func (o *Outage) Began() <-chan struct{} { return o.began }

// Cuts returns the number of cuts so far.
func (o *Outage) Cuts() int { return int(o.cuts.Load()) }
