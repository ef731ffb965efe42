package servicesim

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/internal/service/envelope"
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
	build           int // Any index beyond the builds of a service means the last.
	narrow          int // MaxBatch and MaxInFlight, unless it is 0
	failTrims       bool
	oldTimers       bool   // See engine.asOldTimers.
	healthy         bool   // It meets no faults, so its services must open.
	without         string // a service that it does not open
	latency, lateBy time.Duration
	plan            faults.Plan
}

const submit, retry, read, restart, trim, hang, shift = "submit", "retry", "read", "restart", "trim", "hang", "shift"

const inspect, outage, deploy, intervene = "inspect", "outage", "deploy", "intervene"

type step struct {
	action     string
	process, n int     // n chooses the variant of the action, such as the request of retry or whether trim deletes.
	request    request // Only submit uses its command.
	setup      setup   // of restart
	pause      time.Duration
}

type request struct {
	address
	command envelope.Value
	id      string // set by submit; each key has an r1
}

func oneOf[T any](t *rapid.T, label string, of ...T) T { return rapid.SampledFrom(of).Draw(t, label) }

func drawSetup(t *rapid.T) setup {
	p := faults.Plan{Seed: rapid.Uint64Range(0, 99).Draw(t, "seed")}
	rates := []*faults.Rate{&p.Commit.Lost, &p.Commit.Late, &p.Clear.Throttle, &p.Clear.Late, &p.Commit.Throttle, &p.Clear.Lost, &p.Read.Throttle, &p.List.Lost}
	for _, i := range rapid.SliceOfN(rapid.IntRange(0, len(rates)-1), 0, 5).Draw(t, "faults") {
		*rates[i] = faults.Rate{P: oneOf(t, "rate", 0.5, 0.3, 0.2, 1)}
	}
	latency := oneOf[time.Duration](t, "latency", 0, 5, 5, 50) * time.Millisecond
	p.Commit.CrashAfter = oneOf(t, "crash after", 0, 0, 0, 0, 1, 2, 5, 9)
	lateBy := oneOf[time.Duration](t, "late by", 30, 3, 3000) * time.Millisecond
	return setup{
		build: oneOf(t, "build", 0, 1, 0, 2, 3), narrow: oneOf(t, "narrow", 0, 0, 1, 2),
		failTrims: oneOf(t, "fail trims", false, false, true), oldTimers: oneOf(t, "old timers", false, false, true),
		latency: latency, lateBy: lateBy, plan: p,
	}
}

func scenariosOf(w world) *rapid.Generator[scenario] {
	requests := requestsOf(slices.Concat(w.services...))
	actions := []string{submit, submit, submit, trim, retry, read, restart, submit, hang, shift, trim, inspect, submit, outage}
	if w.stepwise {
		actions = append(actions, deploy, deploy, deploy)
	}
	if w.operator != nil {
		actions = append(actions, intervene, intervene, intervene)
	}

	steps := rapid.Custom(func(t *rapid.T) step {
		s := step{
			action:  oneOf(t, "action", actions...),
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

// world is what a history runs.
type world struct {
	services [][]Service // the builds of each, oldest first
	stepwise bool        // Builds are deployed by a rollout, instead of being mixed at will.

	// hostile adds what a user's invariant need not survive: an operator rejects stuck messages and discards
	// the entries that poison accepts, a state may be too large, and timers may have an old format.
	hostile bool
	poison  func(view string, rec record) bool

	watch func(engine) durable.LogEngine // If it is set, it wraps every engine.

	operator intervener // It may be nil.
}

// intervener is an operator who acts at any moment, beside the running processes.
type intervener interface {
	// intervene performs a step with that action. p is the step's process.
	intervene(r *run, s step, p *process)
	// stranded reports whether internal/service/DESIGN.md#limits-of-a-drop allows an intervention to have lost the routed
	// commands of rec.
	stranded(rec record) bool
}

func (w world) stranded(rec record) bool { return w.operator != nil && w.operator.stranded(rec) }

// run is one history.
type run struct {
	world
	t             *testing.T
	scenario      scenario
	rollout       rollout
	oldestUsable  int           // the build beyond which there is no rollback
	thorough      bool          // Spend time on finding nondeterminism.
	now           time.Time     // the true time when the last bubble stopped its processes
	behind, skew  time.Duration // how far the clock of this bubble is behind the true time, and the most so far
	started       []*process
	requests      []request
	models        map[string]any // readModel by service
	explained     sync.Map       // of the *envelope.Entry values that are in their serial order
	decided       sync.Map       // of decision
	engines       sync.Map       // by service
	commits       atomic.Int64
	dropped       atomic.Bool // A view has been dropped.
	clients       sync.WaitGroup
	uncompensated string                 // a rejected message without a compensation
	unanswered    string                 // a reply that was dropped, because its key had been removed
	lastPanic     atomic.Pointer[string] // the place of a panic in background work

	mu        sync.Mutex
	tape      map[address][]record // guarded by mu, like the fields below; trimming does not change it
	removals  map[address][]removal
	causeless map[string]bool  // the IDs of timers in the old format
	probed    map[string]int64 // the next index, by view and address
	history   []picture.Step
	times     []time.Duration // of history
	reached   tally
	calls     map[callsOf]int
	spun      int // how much of history to print after a livelock; 0 if there is none
	broken    *violation
}

type process struct {
	name string
	setup
	faults   *faults.Faults
	db       goferry.DB
	services map[string]instance
	killed   atomic.Bool

	beforePause atomic.Bool // It was killed before a long pause, so its late writes are hours old.
}

// play runs a scenario and checks every law.
func play(t *testing.T, w world, s scenario, thorough bool) *run {
	r := &run{
		world: w, t: t, scenario: s, rollout: rollout{from: 0, to: 1}, thorough: thorough, now: origin, models: map[string]any{},
		tape: map[address][]record{}, removals: map[address][]removal{}, causeless: map[string]bool{},
		probed: map[string]int64{}, reached: tally{}, calls: map[callsOf]int{},
	}
	for _, k := range slices.Concat(w.services...) {
		k.addModel(r) // Outside the bubbles, because they all use it.
	}

	first := newest // A view that is registered after a trim would miss entries.
	if r.stepwise {
		first = setup{healthy: true}
	}
	inBubble(t, r.now, func() { r.stop(r.start("", first)) })

	for left := s; ; left.steps = left.steps[1:] {
		inBubble(t, r.now.Add(-r.behind), func() { left = r.playUntilStop(left) })
		if len(left.steps) == 0 {
			break
		}
		r.doStopped(left.steps[0], left.setups[0])
	}

	if r.stepwise {
		r.completeRollout()
	}
	r.behind = 0
	inBubble(t, r.now, func() {
		if !r.stepwise {
			rollback := r.start("rollback", setup{})
			_ = r.readAll(rollback) // The oldest build may fail, but must not return a wrong state.
			rollback.kill()
		}
		for round, due := 0, r.now; round < timerRounds && !due.IsZero(); round++ {
			time.Sleep(time.Until(due) - 10*time.Second) // With no process running, this costs nothing.
			due = r.finish(due, round == 0)
		}
		r.stop()
	})
	if r.spun > 0 {
		r.history = r.history[:r.spun]
	} else {
		r.judge(t)
	}
	return r
}

// playUntilStop runs two processes up to the next step that stops both. It returns the rest of s, from that step on.
func (r *run) playUntilStop(s scenario) scenario {
	var running [2]*process
	for i, name := range []string{"p1", "p2"} {
		s.setups[i].build = r.allowed(s.setups[i].build)
		running[i] = r.start(name, s.setups[i])
	}

	for ; len(s.steps) > 0; s.steps = s.steps[1:] {
		step := s.steps[0]
		stagger("step")
		if step.action == shift || step.action == outage || step.action == deploy {
			break
		}
		running[step.process] = r.do(step, running[step.process])
		time.Sleep(step.pause)
	}

	if len(s.steps) == 0 {
		r.clients.Wait()
	}
	r.stop(running[:]...)
	return scenario{[2]setup{running[0].setup, running[1].setup}, s.steps}
}

// doStopped performs a step that begins with no process running. last is the setup of one that has stopped.
func (r *run) doStopped(s step, last setup) {
	switch by := shifts[s.n%len(shifts)]; {
	case s.action == deploy:
		r.deploy(s.n)
	case s.action == outage:
		r.outage(s.n, last.build)
	case by > 0:
		r.noteStopped("both processes restart after %v", by)
		r.count(faultsRow, "pauses")
		r.pause(by)
	default:
		r.noteStopped("both processes restart with clocks %v behind", -by)
		r.count(faultsRow, "slow clocks")
		r.behind, r.skew = -by, max(r.skew, -by)
	}
}

// stop kills the processes, and prepares the end of the bubble.
func (r *run) stop(running ...*process) {
	synctest.Wait()
	for _, p := range running {
		p.kill()
	}
	r.now = time.Now().Add(r.behind)
	time.Sleep(patience) // Goroutines of killed processes need time to end.
	r.clients.Wait()
}

var newest = setup{build: 1 << 30, healthy: true}

func (r *run) start(name string, s setup) *process {
	p := &process{name: name, setup: s, services: map[string]instance{}}
	// Every call takes some time, and a different one in each process, so that few end at the same instant.
	plan, latency := s.plan, faults.Latency{Min: time.Microsecond, Max: s.latency + 100*time.Microsecond}
	plan.Read.Latency, plan.List.Latency, plan.Commit.Latency, plan.Clear.Latency = latency, latency, latency, latency
	plan.Seed, plan.ByTime, plan.LateBy = plan.Seed+100*uint64(len(r.started)), true, -1
	plan.Hook = func(e faults.Event) { r.observe(p, e) }
	p.faults = faults.New(plan)
	p.db = goferry.WithFaults(database{r, p}, p.faults)
	for _, builds := range r.services {
		if builds[0].name() == s.without {
			continue
		}
		if opened, err := p.buildOf(builds).open(r, p); err == nil {
			p.services[builds[0].name()] = opened
		} else if s.healthy {
			r.fail(opens, "%v", err)
		}
	}
	r.started = append(r.started, p)
	return p
}

func (s setup) buildOf(builds []Service) Service { return builds[min(s.build, len(builds)-1)] }

func (p *process) kill() {
	p.killed.Store(true)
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
	by := []method{bySubmit, bySubmit, bySubmitRequest, bySubmitAll}[s.n%4]
	switch s.action {
	case submit:
		s.request.id = fmt.Sprint("r", 1+len(slices.DeleteFunc(slices.Clone(r.requests), func(q request) bool { return q.address != a })))
		r.requests, s.n = append(r.requests, s.request), 0
		fallthrough
	case retry:
		if len(r.requests) > 0 {
			request := r.requests[len(r.requests)-1-s.n%len(r.requests)]
			r.note(p.name, picture.Other, "", "submit %v %s %s", request.address, request.id, show(request.command))
			a, client = request.address, func(ctx context.Context, i instance) { _ = i.submit(ctx, request, by) }
		}
	case read:
		client = func(ctx context.Context, i instance) { _ = i.read(ctx, a) }
	case inspect:
		client = func(ctx context.Context, i instance) { i.inspect(ctx, a, s.n) }
	case trim:
		if r.build(a.service, newest).migrates() {
			client = func(ctx context.Context, i instance) { i.shorten(ctx, a, s.n%2 == 1) }
		}
	case intervene:
		r.operator.intervene(r, s, p)
	case restart:
		if s.n%3 == 2 {
			for _, name := range slices.Sorted(maps.Keys(p.services)) {
				p.services[name].shutDown()
			}
		}
		p.kill()
		r.note(p.name, picture.Crash, "", "restart")
		r.count(faultsRow, "restarts")
		s.setup.build = r.allowed(s.setup.build)
		return r.start(p.name, s.setup)
	case hang:
		op, wait := []faults.Op{faults.Commit, faults.Clear, faults.Read}[s.n%3], []time.Duration{300, 5000, 300, 40_000}[s.n/3]*time.Millisecond
		r.note(p.name, picture.Trouble, "", "each %s of %s hangs for up to %v", opNames[op], a.key, wait)
		r.count(faultsRow, "hangs")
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

// finish lets a healthy process complete all work. In the first round it repeats every request, and only then
// lets the last late writes arrive. In later ones, a request whose ID has expired would set new timers.
// It returns when the last waiting timer is due, if there is one.
func (r *run) finish(notBefore time.Time, firstRound bool) (due time.Time) {
	p := r.start("last", newest)
	defer p.kill()
	if len(p.services) < len(r.services) {
		return due
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	defer r.operateMeanwhile(p)()
	if firstRound {
		r.repeatRequests(ctx, p)
	}
	for _, old := range r.started {
		old.faults.Land()
	}
	time.Sleep(time.Until(notBefore.Add(time.Second)))
	var idleAt time.Time
	for before := int64(-1); before != r.commits.Load(); synctest.Wait() {
		before, idleAt = r.commits.Load(), time.Now()
		for _, name := range slices.Sorted(maps.Keys(p.services)) {
			r.count(methodsRow, "WaitIdle")
			if err := p.services[name].WaitIdle(ctx); err != nil {
				r.fail(idle, "%s: %v", name, err)
				return due
			}
		}
		if err := r.readAll(p); err != nil { // Reading takes time, in which retention may append an entry.
			r.fail(answered, "%v", err)
		}
	}
	return r.checkDeliveries(idleAt)
}

func (r *run) repeatRequests(ctx context.Context, p *process) {
	for _, request := range r.requests {
		stagger("request")
		if err := p.services[request.service].submit(ctx, request, bySubmit); err != nil {
			r.fail(answered, "%v %s: %v", request.address, request.id, err)
		}
	}
}

func (r *run) readAll(p *process) (err error) {
	for _, name := range slices.Sorted(maps.Keys(p.services)) {
		for _, log := range r.logs(name) {
			err = cmp.Or(err, p.services[name].read(context.Background(), address{name, log[0].Key}))
		}
	}
	return err
}
