package postings

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/bench/internal/load"
)

// besideStuck is uniform, for the service alone, with and without stuckKeys further keys whose
// commits hang. They hang above the store, so the cell measures the lanes.
var besideStuck = workload{name: "beside stuck keys", keys: uniformKeys}

const (
	stuckKeys    = 1000
	stuckPrefix  = "stuck-"
	serviceStuck = "goferry service beside 1,000 stuck keys"
)

// stuckRounds returns the samples of the healthy callers, once the stuck keys have settled.
func (r run) stuckRounds(ctx context.Context) (map[string][]Sample, error) {
	at := slices.IndexFunc(r.contenders, func(c contender) bool { return c.name == service })
	if at < 0 {
		return nil, nil
	}
	r.Window.Warm += 1250 * time.Millisecond // The stuck batches give up their slots in four waves.
	got, err := load.Turns(r.Rounds, 2, func(withStuck int) (s Sample, err error) {
		runtime.GC()
		w := besideStuck
		w.faults = faults.New(faults.Plan{})
		err = r.contenders[at].with(ctx, w, func(c *client, p []process) (err error) {
			defer stick(ctx, w.faults, p[0], withStuck*stuckKeys)()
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
func stick(ctx context.Context, f *faults.Faults, p process, n int) (release func()) {
	unhang := f.Hang(func(op faults.Op, key any) bool {
		name, _ := key.(string)
		return op == faults.Commit && strings.HasPrefix(name, stuckPrefix)
	})
	var callers sync.WaitGroup
	for i := range n {
		callers.Go(func() { _, _ = p.post(ctx, posting{newID(), fmt.Sprint(stuckPrefix, i), -1}) })
	}
	return func() {
		unhang()
		callers.Wait()
	}
}

// isolation returns a sentence on the table of besideStuck.
func (t Table) isolation() string {
	stuck := t.Samples[serviceStuck]
	return fmt.Sprintf("On %s, beside 1,000 keys whose commits hang, the service keeps %.2f of its throughput for the others, with %d errors.\n",
		t.Database, load.Ratio(stuck, t.Samples[service], perSecond), errorsOf(stuck))
}
