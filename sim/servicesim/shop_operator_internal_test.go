package servicesim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/base/operator"
	"github.com/goferry/goferry/internal/service/admin"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/erase"
	"github.com/goferry/goferry/schedule"
	"github.com/goferry/goferry/sim/internal/picture"
)

// The shop's operator follows no procedure. It acts at any moment beside the running processes, through the code that
// ferryctl runs, and ignores every refusal. So each operation must be either refused or safe.

// These are values of step.n, modulo interventions.
const (
	ferryctlDrops = iota
	ferryctlDeletes
	processDrops
	ferryctlTrims
	ferryctlGivesUp
	interventions
)

func (s *shop) intervene(r *run, next step, p *process) {
	ctx, cancel := context.WithTimeout(context.Background(), settleTime)
	defer cancel()

	a := next.request.address
	db := database{r, &process{name: "ferryctl", setup: setup{build: p.build}}}
	ferryctl := admin.Of(a.service, db.Kind(a.service), db.Kind(erase.StartsOf(a.service)), schedule.Recurs(3))

	switch next.n % interventions {
	case ferryctlDrops:
		s.dropRoutes(ctx, r, ferryctl)
	case processDrops:
		s.dropUnused(r, p)
	case ferryctlDeletes:
		if id, _ := ferryctl.Delete(ctx, a.key); id != "" {
			s.seen.add(operatorErased)
		}
	case ferryctlTrims:
		_, _ = ferryctl.Trim(ctx, a.key, goferry.End, func(log erase.Log) error {
			if log.State.Version != r.build(a.service, p.setup).version() && !log.State.Deleted {
				return goferry.ErrVersion
			}
			s.seen.add(operatorErased)
			return nil
		})
	case ferryctlGivesUp:
		giveUp(ctx, r, ferryctl)
	}
}

// dropRoutes drops every route that any procedure has, whether it is in use, gone, or yet to be added.
func (s *shop) dropRoutes(ctx context.Context, r *run, ferryctl admin.Service) {
	for _, name := range []string{"charge", "bill", "timers"} {
		if !s.mayDrop(r, name) {
			continue
		}

		err := ferryctl.Drop(ctx, envelope.RoutePrefix+name)
		r.note("ferryctl", picture.Write, fmt.Sprint(err), "drop %s of %s", name, ferryctl.Name)
		if errors.Is(err, backends.ErrHeldUp) {
			s.seen.add(dropRefused)
		} else {
			r.dropped.Store(true)
		}
	}
}

// dropUnused lets p drop the views that it lacks, as a canary does, although the other process may have them.
func (s *shop) dropUnused(r *run, p *process) {
	orders, isOpen := p.services["orders"]
	if !isOpen || !s.mayDrop(r, "charge") || !s.mayDrop(r, "bill") {
		return
	}

	// Unlike ferryctl's, this drop takes time, and noteUnprotected would miss a command that is committed meanwhile.
	r.clients.Wait()

	ctx, cancel := context.WithTimeout(context.Background(), settleTime)
	defer cancel()
	_ = orders.dropUnused(ctx, r.services[1])
}

// mayDrop observes two limits that internal/service/DESIGN.md#limits-of-a-drop states in bold. The clock that dates a
// drop must not be behind the route's last command. And if the route returns, its rule runs again for the recent
// entries of builds without it, which during a renaming have already sent their commands on the other route.
func (s *shop) mayDrop(r *run, route string) bool {
	ruleWouldRun := func(rec record) bool {
		return len(rec.Entry.Sends) > 0 && !slices.Contains(rec.Entry.Routes, route) && time.Since(rec.time()) < time.Hour
	}
	repeats := s.Procedure == "rename a route" && slices.ContainsFunc(slices.Concat(r.logs("orders")...), ruleWouldRun)
	return r.behind == 0 && !repeats
}

// giveUp tries to reject and to discard the entry at every checkpoint. It spares only a subscription's healthy entry
// that has met a fault, whose loss would be what the operator has asked for.
func giveUp(ctx context.Context, r *run, ferryctl admin.Service) {
	for _, life := range r.logs(ferryctl.Name) {
		a := address{ferryctl.Name, life[0].Key}
		for _, mark := range r.marks(a) {
			_, _ = ferryctl.Reject(ctx, a.key, mark.Shown, string(operatorsReason))

			hasFailed := mark.Stall != "" && !operator.IsOffer(mark.Stall)
			if !hasFailed || envelope.Sends(mark.View) || r.blockedByPoison(a, mark) {
				_ = ferryctl.Discard(ctx, a.key, mark.View, mark.Shown, false)
			}
		}
	}
}

// unprotectedSend is a command whose route had no checkpoints when it was committed.
type unprotectedSend struct {
	from  address
	route string
	cause record
}

// stranded reports whether rec stores a command for a dropped route, and a fault, a kill or a trim came before its process
// had registered the route again. The manual states that limit in bold.
func (s *shop) stranded(rec record) bool {
	s.seen.mu.Lock()
	defer s.seen.mu.Unlock()

	return slices.ContainsFunc(s.seen.unprotected, func(u unprotectedSend) bool { return u.cause.Entry == rec.Entry })
}

// noteUnprotected notes the commands in the last n entries of key, if marks lacks their route.
func (e watchedEngine) noteUnprotected(key string, n int, marks []backends.Mark) {
	from := address{e.service, key}
	log := e.run.log(from)

	e.seen.mu.Lock()
	defer e.seen.mu.Unlock()

	for _, rec := range log[len(log)-n:] {
		for _, send := range rec.Entry.Sends {
			if _, registered := (envelope.Log{Marks: marks}).Mark(envelope.RoutePrefix + send.Route); !registered {
				e.seen.unprotected = append(e.seen.unprotected, unprotectedSend{from, send.Route, rec})
			}
		}
	}
}

// noteProtected takes back the excuse for the commands of a route that has returned in time.
func (e watchedEngine) noteProtected(route string) {
	e.seen.mu.Lock()
	defer e.seen.mu.Unlock()

	inTime := func(u unprotectedSend) bool {
		return u.route == route && time.Since(u.cause.time()).Abs() < 10*time.Second && e.run.stillHas(u.from, u.cause)
	}
	before := len(e.seen.unprotected)
	e.seen.unprotected = slices.DeleteFunc(e.seen.unprotected, inTime)
	e.seen.times[routeRestored] += before - len(e.seen.unprotected)
}
