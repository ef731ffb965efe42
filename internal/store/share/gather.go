package share

import "time"

// maxGather is the time after which a worker yields no more. It matters if other goroutines keep the processors
// busy, because each yield then costs a time slice.
const maxGather = time.Millisecond

// gather yields to the callers of the last batch, who often have another operation at once. Otherwise every second
// batch would be almost empty.
//
// One yield is too short if those callers have work to do first, or if an idle processor resumes the worker. So it
// yields again until a yield adds no operation, or the batch is full. It never sleeps, and a lone caller costs one yield.
func (g *Group[T]) gather(yield func()) {
	began := time.Now()

	for seen := 1; ; {
		yield()

		queued := g.queued()
		if queued <= seen || queued >= g.config.Max || time.Since(began) >= maxGather {
			return
		}
		seen = queued
	}
}

func (g *Group[T]) queued() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.queue)
}
