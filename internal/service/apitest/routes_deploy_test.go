package apitest_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/internal/assert"
)

// These tests remove and rename a route while processes of two builds take orders.

func noJobs(goferry.Entry[job]) []jobSend { return nil }

// The new process drops the old name at its start, although the old process is still sending on it.
func TestARouteThatIsRenamedInOneStepPaysEachOrderOnce(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		old, w := open(t, db, dispatcher()), open(t, db, workers(nil))
		assign(t, old, "first", 0, 0, "bank")
		settle(t, old)
		time.Sleep(time.Second)

		renamed := open(t, db, office(goferry.Route("pay", "workers", dispatch).Since(time.Now())))
		assert.NoError(t, renamed.DropView(t.Context(), jobRoute))
		for n := range 50 {
			assign(t, old, fmt.Sprint("old", n), n, 0, "bank")
			assign(t, renamed, fmt.Sprint("new", n), n, 0, "bank")
			time.Sleep(100 * time.Millisecond)
		}
		time.Sleep(2 * time.Minute)
		assert.ErrorContains(t, old.Health(t.Context(), time.Hour), "was dropped")
		assert.NoError(t, old.Close(t.Context()))

		settle(t, renamed)
		wantState(t, w, "bank", 101)
		assert.NoError(t, renamed.Health(t.Context(), time.Second))
	})
}

// Law TheCommittingBuildDecides: the procedures of docs/service/deploying.md, with a rollback of every step and no drop. Each
// replaced process is killed with commands that it could not deliver.
func TestAnEmptyRouteRemovesOrRenamesARoute(t *testing.T) {
	t.Parallel()
	type rules = map[string]func(goferry.Entry[job]) []jobSend
	type build struct {
		routes rules
		pays   bool
	}
	var (
		first   = build{rules{"out": dispatch}, true}
		removed = build{rules{"out": noJobs}, false}
		added   = build{rules{"out": dispatch, "pay": noJobs}, true}
		renamed = build{rules{"out": noJobs, "pay": dispatch}, true}
	)

	for name, deployments := range map[string][]build{
		"remove": {first, removed, first, removed},
		"rename": {first, added, first, added, renamed, added, renamed},
	} {
		t.Run(name, func(t *testing.T) {
			withMemoryDB(t, func(t *testing.T, db goferry.DB) {
				start := func(b build) (s, w *jobs) {
					d := office()
					for name, rule := range b.routes {
						d.Views = append(d.Views, goferry.Route(name, "workers", rule).Since(time.Now()))
					}
					process := goferry.WithFaults(db, faults.New(faults.Plan{}))
					return open(t, process, d), open(t, process, workers(nil))
				}

				orders, paid := 0, 0
				order := func(s *jobs, b build) {
					orders++
					assign(t, s, fmt.Sprint(orders%2), orders, 0, "bank")
					if b.pays {
						paid++
					}
				}

				s, w := start(first)
				for i, next := range deployments[1:] {
					old, oldWorkers := s, w
					s, w = start(next)
					order(old, deployments[i])
					order(s, next)
					time.Sleep(time.Second)

					kill(oldWorkers)
					order(old, deployments[i])
					kill(old)

					settle(t, s)
					wantState(t, w, "bank", paid)
				}

				assert.NoError(t, s.Health(t.Context(), time.Second))
				assert.NoError(t, s.Delete(t.Context(), "0")) // No checkpoint holds it up.
			})
		})
	}
}

func TestAnEmptyRouteNeedsNoDestination(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		s := open(t, db, office(goferry.Route("out", "workers", noJobs)))
		assign(t, s, "a", 1, 0, "bank")
		time.Sleep(10 * time.Second)

		assert.NoError(t, s.Health(t.Context(), time.Second))
	})
}
