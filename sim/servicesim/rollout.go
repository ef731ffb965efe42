package servicesim

import (
	"context"
	"slices"
	"time"

	"github.com/goferry/goferry/internal/service/route"
	"github.com/goferry/goferry/sim/internal/picture"
)

// rollout deploys builds as docs/service/deploying.md says: one step at a time, forwards or back. Only the two
// builds of the current step run, and the next step waits until Health returns nil.
type rollout struct {
	from, to int // indexes of builds
}

// settleTime bounds the wait for Health. A step that exceeds it stays half done.
const settleTime = 15 * time.Second

// removesARoute reports whether a build lacks a route of its predecessor, so that they cannot be mixed at will.
func removesARoute(builds []Service) bool {
	for i := 1; i < len(builds); i++ {
		for _, old := range builds[i-1].routes() {
			if !slices.ContainsFunc(builds[i].routes(), func(kept route.Route) bool { return kept.Name == old.Name }) {
				return true
			}
		}
	}
	return false
}

// lastBuild returns the highest index of a build of any service.
func (w world) lastBuild() (last int) {
	for _, builds := range w.services {
		last = max(last, len(builds)-1)
	}
	return last
}

// allowed returns the build that a process runs if its setup asks for build.
func (r *run) allowed(build int) int {
	if !r.stepwise || build == r.rollout.from || build == r.rollout.to {
		return build
	}
	return []int{r.rollout.from, r.rollout.to}[build%2]
}

// deploy ends the current step and begins the next, in the same direction until there is no further
// build. n chooses whether it aborts the step instead, and whether it drops the unused views.
func (r *run) deploy(n int) {
	step, what := r.rollout, "deployments"
	if n%6 == 5 {
		step = rollout{from: step.to, to: step.from}
	}
	if step.to < step.from {
		what = "rollbacks"
	}

	if !r.settle(step.to, n%6 != 4) {
		return
	}
	r.count(faultsRow, what)

	next := step.to + (step.to - step.from)
	if next < r.oldestUsable || next > r.lastBuild() {
		next = step.from
	}
	r.begin(rollout{from: step.to, to: next})
}

// begin starts a step. If that raises a Version, the new build may trim keys that no earlier one can then
// read. The step can still be rolled back, but those before it cannot, or their routes would never finish.
func (r *run) begin(step rollout) {
	r.rollout = step
	for _, builds := range r.services {
		if (setup{build: step.to}).buildOf(builds).version() > (setup{build: step.from}).buildOf(builds).version() {
			r.oldestUsable = step.from
		}
	}
}

// completeRollout takes the remaining steps before the last build.
func (r *run) completeRollout() {
	for build := min(r.rollout.from, r.rollout.to); build < r.lastBuild(); build++ {
		r.settle(build, true)
	}
}

// settle runs only build, and reports whether all entries of the other builds were delivered.
func (r *run) settle(build int, drop bool) (settled bool) {
	r.behind = 0 // The memory store measures lag by the clock of the process.
	inBubble(r.t, r.now, func() {
		for _, old := range r.started {
			old.faults.Land()
		}
		p := r.start("p1", setup{build: build, healthy: true})
		defer r.stop(p)
		defer r.operateMeanwhile(p)()

		r.note(p.name, picture.Crash, "", "only build %d runs", build)
		time.Sleep(time.Millisecond)
		stopped := time.Now()
		ctx, cancel := context.WithTimeout(context.Background(), settleTime)
		defer cancel()

		for pause := 50 * time.Millisecond; !settled && ctx.Err() == nil; pause *= 2 {
			time.Sleep(pause)
			settled = len(p.services) == len(r.services)
			for _, builds := range r.services {
				if opened, ok := p.services[builds[0].name()]; ok {
					dropped := !drop || opened.dropUnused(ctx, builds) == nil
					settled = opened.health(ctx, time.Since(stopped)) == nil && dropped && settled
				}
			}
		}
	})
	return settled
}

// dropUnused drops the views that only other builds have.
func (o *opened[S, C, E]) dropUnused(ctx context.Context, builds []Service) error {
	var unused []string
	for _, build := range builds {
		for _, view := range build.views() {
			if !slices.Contains(o.views(), view) && !slices.Contains(unused, view) {
				unused = append(unused, view)
			}
		}
	}

	for _, view := range unused {
		o.called("DropView")
		if err := o.DropView(ctx, view); err != nil {
			return err
		}
		o.run.dropped.Store(true)
		o.run.note(o.who, picture.Write, "", "drop %s of %s", view, o.name())
	}
	return nil
}
