package servicesim

import (
	"context"
	"slices"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/sim/internal/picture"
)

// DeleteLog notes the end of a life on the tape.
func (e engine) DeleteLog(ctx context.Context, key string, fence backends.Fence) error {
	e.run.mu.Lock()
	defer e.run.mu.Unlock()

	a := address{e.service, key}
	before, _ := e.Engine.ReadMarks(ctx, key)
	err := e.Engine.DeleteLog(ctx, key, fence)
	if err != nil || before.Len == 0 || e.run.build(e.service, e.setup) == nil {
		return err
	}

	log := e.run.tape[a]
	e.run.removals[a] = append(e.run.removals[a], removal{last: log[len(log)-1], at: time.Now()})
	e.run.reached[[2]string{e.service, "removals"}]++
	e.run.append(picture.Step{Lane: e.name, Kind: picture.Write, Does: "remove " + a.String()})
	return nil
}

// windowOf returns the shortest Retention.IDs of the builds of service, or zero if all keep their IDs.
func (r *run) windowOf(service string) (window time.Duration) {
	for _, k := range slices.Concat(r.services...) {
		if ids := k.retention().IDs; k.name() == service && ids > 0 && (window == 0 || ids < window) {
			window = ids
		}
	}
	return window
}

// checkRemovals checks that each key that was removed had expired, and was no longer needed.
func (r *run) checkRemovals(builds []Service) {
	service := builds[0].name()
	for _, life := range r.logs(service) {
		last := life[len(life)-1]
		for _, removed := range r.removalsOf(address{service, last.Key}) {
			if removed.last.index != last.index {
				continue
			}

			finished := slices.ContainsFunc(builds, func(k Service) bool { return k.finishes(life) })
			if needed := !finished && !holdsNothing(life); needed {
				r.fail(onlyFinished, "%s/%v was removed, although Finished does not accept its state", service, last)
			}
			if removed.at.Sub(last.time()) < r.windowOf(service) {
				r.fail(onlyFinished, "%s/%v was removed before it had expired", service, last)
			}
		}
	}
}

// holdsNothing reports whether a life has had no events since it began or was deleted.
func holdsNothing(life []record) bool {
	for _, rec := range slices.Backward(life) {
		if rec.isTombstone() || len(rec.Entry.Events) > 0 {
			return rec.isTombstone()
		}
	}
	return true
}

// finishes reports whether Finished accepts the state at the end of life.
func (k *Kit[S, C, E]) finishes(life []record) bool {
	states, err := k.states(life)
	if err != nil || k.definition.Finished == nil {
		return false
	}

	state, err := k.inside.DecodeState(states[len(life)])
	return err == nil && k.definition.Finished(state)
}
