package servicesim

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/sim/internal/picture"
)

// scenario is drawn before its history runs, so that scheduling cannot change the draws. Rapid shrinks
// every choice towards the first, which is the harmless one.
type scenario struct {
	setups [2]setup
	steps  []step
}

// GoString keeps the scenario out of rapid's output: the history shows it better.
func (s scenario) GoString() string { return fmt.Sprintf("%d steps", len(s.steps)) }

// setup is the configuration of a process.
type setup struct {
	build     int // Any index beyond the builds of a service means the last.
	narrow    int // MaxBatch and MaxInFlight, unless it is 0
	failTrims bool
	plan      faults.Plan
}

const submit, retry, read, restart, trim, hang = "submit", "retry", "read", "restart", "trim", "hang"

type step struct {
	action     string
	process, n int     // n chooses the request of retry, whether trim deletes, and what hangs for how long.
	request    request // Only submit uses its command.
	setup      setup   // of restart
	pause      time.Duration
}

type request struct {
	address
	command envelope.Value
}

func oneOf[T any](t *rapid.T, label string, of ...T) T { return rapid.SampledFrom(of).Draw(t, label) }

func drawSetup(t *rapid.T) setup {
	p := faults.Plan{Seed: rapid.Uint64Range(0, 99).Draw(t, "seed"), LateBy: oneOf(t, "late by", 8, 2, 60)}
	rates := []*faults.Rate{&p.Commit.Lost, &p.Commit.Late, &p.Clear.Throttle, &p.Clear.Late, &p.Commit.Throttle, &p.Clear.Lost, &p.Read.Throttle, &p.List.Lost}
	for _, i := range rapid.SliceOfN(rapid.IntRange(0, len(rates)-1), 0, 5).Draw(t, "faults") {
		*rates[i] = faults.Rate{N: 1, M: oneOf(t, "every", 2, 3, 5, 1)}
	}
	latency := faults.Latency{Max: oneOf[time.Duration](t, "latency", 0, 5, 5, 50) * time.Millisecond}
	p.Read.Latency, p.List.Latency, p.Commit.Latency, p.Clear.Latency = latency, latency, latency, latency
	p.Commit.CrashAfter = oneOf(t, "crash after", 0, 0, 0, 0, 1, 2, 5, 9)
	return setup{oneOf(t, "build", 0, 1, 0, 2, 3), oneOf(t, "narrow", 0, 0, 1, 2), oneOf(t, "fail trims", false, false, true), p}
}

func scenariosOf(requests *rapid.Generator[request]) *rapid.Generator[scenario] {
	steps := rapid.Custom(func(t *rapid.T) step {
		s := step{
			action:  oneOf(t, "action", submit, submit, submit, trim, retry, read, restart, submit, hang, trim),
			process: oneOf(t, "process", 0, 1), n: rapid.IntRange(0, 11).Draw(t, "n"), request: requests.Draw(t, "request"),
			pause: oneOf[time.Duration](t, "pause", 100, 0, 0, 2, 20, 4000) * time.Millisecond,
		}
		if s.action == restart {
			s.setup = drawSetup(t)
		}
		return s
	})
	return rapid.Custom(func(t *rapid.T) scenario {
		// Nesting makes the list long without a minimum length, which could not shrink.
		nested := rapid.SliceOfN(rapid.SliceOfN(steps, 1, 10), 1, 10).Draw(t, "steps")
		return scenario{[2]setup{drawSetup(t), drawSetup(t)}, slices.Concat(nested...)}
	})
}

func requestsOf(kits []Service) *rapid.Generator[request] {
	var all []*rapid.Generator[request]
	for _, k := range kits {
		if requests := k.requests(); requests != nil {
			all = append(all, requests)
		}
	}
	if len(all) == 0 {
		panic("servicesim: no kit has a generator of commands")
	}
	return rapid.OneOf(all...)
}

// patience bounds every wait, in virtual time.
const patience = 2 * time.Minute

// timerRounds bounds the waits for timers, which may set new ones forever.
const timerRounds = 5

// run is one history.
type run struct {
	scenario      scenario
	services      [][]Service
	thorough      bool // Spend time on finding nondeterminism.
	began         time.Time
	started       []*process
	requests      []request      // The ID of the first is r1.
	models        map[string]any // readModel by service
	explained     sync.Map       // of the *envelope.Entry values that are in their serial order
	decided       sync.Map       // of decision
	engines       sync.Map       // by service
	commits       atomic.Int64
	clients       sync.WaitGroup
	uncompensated string // a rejected message without a compensation

	mu      sync.Mutex
	tape    map[address][]record // guarded by mu, like the fields below; trimming does not change it
	probed  map[string]int64     // the next offset, by view and address
	history []picture.Step
	times   []time.Duration // of history
	broken  *violation
}

type process struct {
	name string
	setup
	faults   *faults.Faults
	db       goferry.DB
	services map[string]instance
}

// play runs a scenario and checks every law.
func play(t *testing.T, services [][]Service, s scenario, thorough bool) *run {
	r := &run{scenario: s, services: services, thorough: thorough, models: map[string]any{}, tape: map[address][]record{}, probed: map[string]int64{}}
	synctest.Test(t, func(*testing.T) {
		r.began = time.Now()
		r.start("", newest).kill() // A view that is registered after a trim would miss entries.
		running := []*process{r.start("p1", s.setups[0]), r.start("p2", s.setups[1])}
		for _, step := range s.steps {
			synctest.Wait()
			running[step.process] = r.do(step, running[step.process])
			time.Sleep(step.pause)
		}
		r.clients.Wait()
		running[0].kill()
		running[1].kill()
		rollback := r.start("rollback", setup{})
		_ = r.readAll(rollback) // The oldest build may fail, but must not return a wrong state.
		rollback.kill()
		for round, due := 0, r.began; round < timerRounds && !due.IsZero(); round++ {
			time.Sleep(time.Until(due) - 10*time.Second) // With no process running, this costs nothing.
			due = r.finish(due)
		}
		time.Sleep(patience) // Goroutines of killed processes need time to end.
		synctest.Wait()
		r.judge()
	})
	return r
}

var newest = setup{build: 1 << 30}

func (r *run) start(name string, s setup) *process {
	s.plan.Hook = func(e faults.Event) { r.noteFault(name, e) }
	p := &process{name: name, setup: s, faults: faults.New(s.plan), services: map[string]instance{}}
	p.db = goferry.WithFaults(database{r, name, s.failTrims}, p.faults)
	for _, builds := range r.services {
		if opened, err := builds[min(s.build, len(builds)-1)].open(r, p); err == nil {
			p.services[builds[0].name()] = opened
		} else if s.build == newest.build {
			r.fail(opens, "%v", err)
		}
	}
	r.started = append(r.started, p)
	return p
}

func (p *process) kill() {
	p.faults.Crash()
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	for _, s := range p.services {
		_ = s.Close(ctx) // It returns the error of ctx.
	}
}

// do performs a step, and returns the process that then has the place of p.
func (r *run) do(s step, p *process) *process {
	a, client := s.request.address, func(context.Context, instance) {}
	switch s.action {
	case submit:
		r.requests, s.n = append(r.requests, s.request), 0
		fallthrough
	case retry:
		if len(r.requests) > 0 {
			n := len(r.requests) - s.n%len(r.requests)
			id, request := fmt.Sprint("r", n), r.requests[n-1]
			r.note(p.name, picture.Other, "", "submit %v %s %s", request.address, id, show(request.command))
			a, client = request.address, func(ctx context.Context, i instance) { _ = i.submit(ctx, id, request) }
		}
	case read:
		client = func(ctx context.Context, i instance) { _ = i.read(ctx, a) }
	case trim:
		if r.last(a.service).migrates() {
			client = func(ctx context.Context, i instance) { i.shorten(ctx, a, s.n%2 == 1) }
		}
	case restart:
		p.kill()
		r.note(p.name, picture.Crash, "", "restart")
		return r.start(p.name, s.setup)
	case hang:
		op, wait := []faults.Op{faults.Commit, faults.Clear, faults.Read}[s.n%3], []time.Duration{300, 5000, 300, 40_000}[s.n/3]*time.Millisecond
		r.note(p.name, picture.Trouble, "", "each %s of %s hangs for up to %v", opNames[op], a.key, wait)
		time.AfterFunc(wait, p.faults.Hang(func(o faults.Op, key any) bool { return o == op && key == a.key }))
	}
	if i, ok := p.services[a.service]; ok {
		r.clients.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), patience)
			defer cancel()
			client(ctx, i)
		})
	}
	return p
}

// finish repeats every request on a healthy process, and only then lets the last late writes arrive.
// It returns when the last waiting timer is due, if there is one.
func (r *run) finish(notBefore time.Time) (due time.Time) {
	p := r.start("last", newest)
	defer p.kill()
	if len(p.services) < len(r.services) {
		return due
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for n, request := range r.requests {
		if err := p.services[request.service].submit(ctx, fmt.Sprint("r", n+1), request); err != nil {
			r.fail(answered, "r%d: %v", n+1, err)
		}
	}
	for _, old := range r.started {
		old.faults.Land()
	}
	time.Sleep(time.Until(notBefore.Add(time.Second)))
	var idleAt time.Time
	for before := int64(-1); before != r.commits.Load(); synctest.Wait() {
		before, idleAt = r.commits.Load(), time.Now()
		for name, i := range p.services {
			if err := i.WaitIdle(ctx); err != nil {
				r.fail(idle, "%s: %v", name, err)
				return due
			}
		}
	}
	if err := r.readAll(p); err != nil {
		r.fail(answered, "%v", err)
	}
	return r.checkDeliveries(idleAt)
}

func (r *run) readAll(p *process) (err error) {
	for name, i := range p.services {
		for _, log := range r.logs(name) {
			err = cmp.Or(err, i.read(context.Background(), address{name, log[0].Key}))
		}
	}
	return err
}
