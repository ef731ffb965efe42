package postings

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/bench/internal/load"
)

// besideStuck is uniform, for the service alone, with and without stuckKeys further keys whose
// commits hang. They hang above the store, so the cell measures the lanes.
var besideStuck = workload{name: "beside stuck keys", keys: uniformKeys}.of(service)

const (
	stuckKeys    = 1000
	stuckPrefix  = "stuck-"
	serviceStuck = "goferry service beside 1,000 stuck keys"
)

// stuckRounds returns the samples of the healthy callers, once the stuck keys have settled.
func (r run) stuckRounds(ctx context.Context) (map[string][]Sample, error) {
	if len(r.contenders) == 0 {
		return nil, nil
	}
	r.Window.Warm += 1250 * time.Millisecond // The stuck batches give up their slots in four waves.
	got, err := load.Turns(r.Rounds, 2, func(withStuck int) (s Sample, err error) {
		runtime.GC()
		w := besideStuck
		released := make(chan struct{})
		w.faults = faults.New(faults.Plan{Hook: func(e faults.Event) {
			if name, _ := e.Key.(string); e.Op == faults.Commit && strings.HasPrefix(name, stuckPrefix) {
				<-released
			}
		}})
		err = r.contenders[0].with(ctx, w, func(c *client, p []process) (err error) {
			defer stick(ctx, released, p[0], withStuck*stuckKeys)()
			s, err = r.drive(ctx, w, c, p)
			return err
		})
		return s, err
	})
	if err != nil {
		return nil, err
	}
	return map[string][]Sample{service: got[0], serviceStuck: got[1]}, nil
}

// stick starts n callers whose commits hang until release. They post overdrafts, which leave the
// statement unchanged.
func stick(ctx context.Context, released chan struct{}, p process, n int) (release func()) {
	var callers sync.WaitGroup
	for i := range n {
		callers.Go(func() { _, _ = p.post(ctx, posting{ID: newID(), Account: fmt.Sprint(stuckPrefix, i), Amount: -1}) })
	}
	return func() {
		close(released)
		callers.Wait()
	}
}

// isolation returns a sentence on the table of besideStuck.
func (t Table) isolation() string {
	stuck := t.Samples[serviceStuck]
	return fmt.Sprintf("On %s, beside 1,000 keys whose commits hang, the service keeps %.2f of its throughput for the others, with %d errors.\n",
		t.Database, load.Ratio(stuck, t.Samples[service], perSecond), errorsOf(stuck))
}
