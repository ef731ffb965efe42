package share

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAWorkerYieldsWhileItsBatchGrows(t *testing.T) {
	for _, test := range []struct {
		name     string
		arrivals []int // During each yield. One operation is queued before the first.
		yieldFor time.Duration
		yields   int
	}{
		{name: "a lone caller", arrivals: []int{0, 1}, yields: 1},
		{name: "callers that come back one by one", arrivals: []int{1, 1, 2, 0, 1}, yields: 4},
		{name: "a full batch", arrivals: []int{3, 4, 1}, yields: 2},
		{name: "a steady stream", arrivals: []int{1, 1, 1, 1, 1, 1}, yieldFor: maxGather / 4, yields: 4},
		{name: "busy processors", arrivals: []int{1, 1}, yieldFor: 10 * time.Millisecond, yields: 1},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := New(Config[int]{Max: 8}) // It has no workers, so the queue only grows.
				defer g.Close()
				g.Enqueue(new(Ticket[int]), 0)

				yields := 0
				g.gather(func() {
					if yields < len(test.arrivals) {
						for op := range test.arrivals[yields] {
							g.Enqueue(new(Ticket[int]), op)
						}
					}
					yields++
					time.Sleep(test.yieldFor)
				})

				if yields != test.yields {
					t.Errorf("got %d yields, want %d", yields, test.yields)
				}
			})
		})
	}
}
