package postings

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/bench/internal/load"
)

// besideStuck is uniform, for the service alone, with and without stuckKeys further keys whose
// commits hang. They hang above the store, so the cell measures the lanes.
var besideStuck = workload{name: "beside stuck keys", keys: uniformKeys}.of(service, serviceStuck)

const (
	stuckKeys    = 1000
	stuckPrefix  = "stuck-"
	serviceStuck = "goferry service beside stuck keys"
)

// besideStuck returns a sample of the healthy callers, once the stuck keys have settled.
func (r run) besideStuck(ctx context.Context, stuck bool) (s load.Sample, err error) {
	r.window.Warm += 1250 * time.Millisecond // The stuck batches give up their slots in four waves.
	w, released := besideStuck, make(chan struct{})
	w.faults = faults.New(faults.Plan{Hook: func(e faults.Event) {
		if name, _ := e.Key.(string); e.Op == faults.Commit && strings.HasPrefix(name, stuckPrefix) {
			<-released
		}
	}})
	if err := r.seed(ctx, service); err != nil {
		return s, err
	}
	err = r.named(service).with(ctx, w, func(c *client, p []process) (err error) {
		if stuck {
			defer stick(ctx, released, p[0])()
		}
		s, err = r.drive(ctx, w, c, p)
		return err
	})
	return s, err
}

// stick starts callers whose commits hang until release. They post overdrafts, which leave the
// statement unchanged.
func stick(ctx context.Context, released chan struct{}, p process) (release func()) {
	var callers sync.WaitGroup
	for i := range stuckKeys {
		callers.Go(func() { _, _ = p.post(ctx, posting{ID: newID(), Account: fmt.Sprint(stuckPrefix, i), Amount: -1}) })
	}
	return func() {
		close(released)
		callers.Wait()
	}
}
