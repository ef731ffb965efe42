package servicesim

import (
	"context"
	"slices"
	"time"
)

// Retention forgets the ID of a delivery only after several passes that are minutes apart. To keep a
// process running for that long would take most of a test's time, so one runs briefly between pauses.
const (
	outageRounds = 5
	roundTime    = 1500 * time.Millisecond
)

var roundPauses = []time.Duration{35 * time.Minute, 7 * time.Hour, 11 * time.Minute}

// outage lets time pass without commands. n chooses how much, and which service, if any, does not run.
func (r *run) outage(n int, build int) {
	pause := roundPauses[n%len(roundPauses)]
	s := setup{build: r.allowed(build), healthy: true}
	what := "no commands"
	if i := n / len(roundPauses) % (len(r.services) + 1); i < len(r.services) && len(r.services) > 1 {
		s.without = r.services[i][0].name()
		what += ", and " + s.without + " is down,"
	}
	r.noteStopped("%s for %v", what, outageRounds*pause)
	r.count(faultsRow, "outages")

	rounds := outageRounds
	if !slices.ContainsFunc(slices.Concat(r.services...), func(k Service) bool { return k.retention().Entries > 0 }) {
		pause *= outageRounds
		rounds = 1
	}

	for range rounds {
		r.pause(pause)
		inBubble(r.t, r.now, func() {
			p := r.start("p1", s)
			defer r.stop(p)

			time.Sleep(roundTime)
			for _, builds := range r.services {
				if opened, ok := p.services[builds[0].name()]; ok {
					_ = opened.health(context.Background(), time.Minute) // It checks that overdue work is reported.
				}
			}
		})
	}
}

// pause advances the time while no process runs, and sets the clocks right.
func (r *run) pause(d time.Duration) {
	for _, p := range r.started {
		p.beforePause.Store(true)
	}
	r.now = r.now.Add(d)
	r.behind = 0
}
