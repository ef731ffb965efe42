package quota

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/bench/internal/suite"
	"github.com/goferry/goferry/outbox"
)

// Effects measures where throttle.Retry does harm, and what remedies that. Its program must call [ServeIfChild] first.
var Effects = suite.Section{
	Name:    "quota-effects",
	Suites:  effectSuites(),
	Rounds:  5,
	Summary: summarizeEffects,
	Page:    report.Readme,
	Virtual: true,
}

// The contenders of a scene.
const (
	plainOutbox    = "without Retry"
	retryingOutbox = "Retry"
	remediedOutbox = "Retry and remedy"
)

// seconds is the figure of the scenes that measure a time.
const seconds = "seconds"

// scene is a situation in which throttle.Retry does harm.
type scene struct {
	name   string
	figure string // The count that is published.
	remedy string // It is empty if the remedy is to do without Retry.

	// play tallies the calls that count, and returns the time that it has measured.
	play func(*stage) time.Duration
}

var scenes = []scene{
	{"Beside a tenant at 125 % of its quota", percentFailed, "An `Open` per tenant", besideBusyTenant},
	{"Beside a tenant's job", percentFailed, "An `Open` for the job", besideTenantsJob},
	{"A throttled view behind a ferry", percentFailed, "`Retry` around `Submit`", viewBehindFerry},
	{"Listings that scan", percentFailed, "`SweepEvery` of an hour", scanningListings},
	{"One write a second per object", percentFailed, "", limitPerObject},
	{"The same with throttled reads", percentFailed, "", limitPerObjectAndReads},
	{"A small quota for the view", percentFailed, "", quotaForView},
	{"The same with other throttles", percentFailed, "", quotaForViewAndOtherThrottles},
	{"A repair beside throttled rows", seconds, "`Isolate`", repairBesideThrottledRows},
	{"A job that is always refused", seconds, "A deadline of a minute", refusedJob},
}

func sceneNamed(name string) (scene, error) {
	i := slices.IndexFunc(scenes, func(s scene) bool { return s.name == name })
	if i < 0 {
		return scene{}, errors.New("no scene is named " + name)
	}
	return scenes[i], nil
}

func (s scene) workload() workload { return workload{Name: s.name, IsScene: true} }

func effectSuites() []suite.Suite {
	var workloads []workload
	for _, s := range scenes {
		workloads = append(workloads, s.workload())
	}

	suites := virtualSuites("Side effects of Retry", workloads, []string{plainOutbox, retryingOutbox}, refusingRound)
	for i, s := range scenes {
		if s.remedy != "" {
			suites[0].Workloads[i].Contenders = []string{plainOutbox, retryingOutbox, remediedOutbox}
		}
	}
	return suites
}

func summarizeEffects(t *report.Tables, r suite.Result) {
	s, _ := sceneNamed(r.Workload) // A round with an unknown name has no result.

	row := t.Row(s.figure, s.name)
	for _, c := range r.Contenders {
		row.Set(c, fmt.Sprintf("%.1f", r.Count(c, s.figure).Median()))
	}
	row.Set("remedy", cmp.Or(s.remedy, "-"))
}

// stage is what a scene plays on.
type stage struct {
	round
	store     *store
	results   tally
	processes []process // They are closed after the scene.
}

// playScene measures a round of [Effects].
func (r round) playScene() (load.Sample, error) {
	scene, err := sceneNamed(r.Workload.Name)
	if err != nil {
		return load.Sample{}, err
	}

	s := &stage{round: r, store: newStore(r.Latency, r.Seed)}
	took := scene.play(s)

	sample, err := s.results.sample(s.store, took, false)
	if err == nil {
		sample.Counts[seconds] = took.Seconds()
	}
	for _, p := range s.processes {
		err = errors.Join(err, p.close())
	}
	return sample, err
}

func (s *stage) hasRemedy() bool { return s.Contender == remediedOutbox }

// connect returns a client that uses Retry if the contender does.
func (s *stage) connect() *client {
	c := s.store.connectUnlimited()
	if s.Contender != plainOutbox {
		c.resend = resendByRetry
	}
	return c
}

func (s *stage) open(table outbox.Table[row], options outbox.Options) process {
	p := openOutbox(table, options)
	s.processes = append(s.processes, p)
	return p
}
