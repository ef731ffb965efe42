package fullsize

import "sync/atomic"

// start makes the second batch of each process a full one. The first caller of each process goes alone, and its batch is
// held until all other callers are about to queue behind it.
//
// A pause would do in virtual time. But on a busy machine, hundreds of goroutines take longer to start than a batch takes
// to run. They would spread over two batches, and stay in those groups.
type start struct {
	processes int
	batches   *countdown // The first batches that have not started.
	callers   *countdown // The callers that have not been admitted.
}

func newStart(processes, callers int) *start {
	return &start{processes: processes, batches: newCountdown(processes), callers: newCountdown(callers)}
}

// admit blocks until caller may submit its first input.
func (s *start) admit(caller int) {
	if caller >= s.processes {
		<-s.batches.done
	}
	s.callers.tick()
}

// holdBatch blocks until all callers are admitted.
func (s *start) holdBatch() {
	s.batches.tick()
	<-s.callers.done
}

// countdown closes done after a number of ticks, and ignores further ones.
type countdown struct {
	left atomic.Int64
	done chan struct{}
}

func newCountdown(ticks int) *countdown {
	c := &countdown{done: make(chan struct{})}
	c.left.Store(int64(ticks))
	return c
}

func (c *countdown) tick() {
	if c.left.Add(-1) == 0 {
		close(c.done)
	}
}
