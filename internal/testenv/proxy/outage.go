package proxy

import (
	"sync"
	"sync/atomic"
)

// Outage passes some pieces, cuts the connections of the next ones, and passes the rest. It halves the replies before the
// first cut, so that this cut can come in the middle of one. Make one with [NewOutage], and give its Judge to [Proxy.Judge].
type Outage struct {
	toPass int // Only Judge uses it, for one piece at a time.
	length int
	// byRequest says that only the client's pieces count towards toPass, and that no reply is halved.
	byRequest bool

	cuts    atomic.Int64
	began   chan struct{}
	resumed chan struct{}
	resume  func()
}

// NewOutage returns an outage that begins after so many pieces, and makes length cuts.
func NewOutage(pieces, length int) *Outage {
	resumed := make(chan struct{})
	return &Outage{
		toPass: pieces, length: length, began: make(chan struct{}), resumed: resumed, resume: sync.OnceFunc(func() { close(resumed) }),
	}
}

// NewOutageAfterRequests returns an outage that begins after so many pieces of the client, and halves no reply.
func NewOutageAfterRequests(requests, length int) *Outage {
	o := NewOutage(requests, length)
	o.byRequest = true
	return o
}

// Judge returns the verdict on the next piece.
func (o *Outage) Judge(from From) Verdict {
	switch {
	case o.toPass > 0 && o.byRequest:
		if from == Client {
			o.toPass--
		}
		return Pass
	case o.toPass > 0:
		o.toPass--
		return Only(Server, Halve)(from)
	case o.Cuts() > 0:
		o.resume()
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

// Resumed returns a channel that is closed at the first piece after the first cut, which shows that the client has reconnected.
func (o *Outage) Resumed() <-chan struct{} { return o.resumed }

// Cuts returns the number of cuts so far.
func (o *Outage) Cuts() int { return int(o.cuts.Load()) }
