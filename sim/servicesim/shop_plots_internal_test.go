package servicesim

import (
	"slices"
	"time"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/internal/service/envelope"
)

// A rare event needs five or more particular steps in order, which random steps almost never supply. So most
// histories follow a plot: some episodes begin, more than Retention.IDs passes, and the episodes end. Everything
// that a plot leaves open is drawn, and random steps come between its own.

// plot is the outline of a history.
type plot struct {
	name     string
	settings func(*rapid.T, *shopSettings) // It sets what the plot needs.
	episodes []episode
	middle   func(*script) // It adds the steps between the beginnings and the ends of the episodes.
}

var (
	noPlot = plot{name: "random steps"}

	quietDays = plot{
		name: "quiet days", settings: withRemovals, middle: func(s *script) { s.outage(nothingDown) },
		episodes: []episode{paidOrder, refundedOrder, cancelledOrder, gift},
	}
	walletsOutage = plot{
		name: "the wallets are down", settings: withRemovals, middle: (*script).walletsOutage,
		episodes: []episode{busyWallet},
	}
	ordersOutage = plot{
		name: "the orders are down", settings: withRemovals, middle: (*script).ordersOutage,
		episodes: []episode{busyWallet},
	}
	routesReturn = plot{
		name: "dropped routes return", settings: withDroppedRoutes, middle: (*script).dropRoutesAndRollBack,
		episodes: []episode{paidOrder, paidOrder, cancelledOrder},
	}
	withdrawnCanary = plot{
		name: "a canary drops routes and is withdrawn", settings: withDroppedRoutes, middle: (*script).dropRoutesUnderProcesses,
		episodes: []episode{paidOrder, paidOrder},
	}
	earlyRollback = plot{
		name: "a new route is rolled back", settings: withNewRoute, middle: (*script).rollBackWithWorkLeft,
		episodes: []episode{mistakenDrop},
	}

	// plots repeats a plot to give it more weight. Rapid shrinks towards the first.
	plots = slices.Concat(
		slices.Repeat([]plot{noPlot}, 8), slices.Repeat([]plot{quietDays}, 6), slices.Repeat([]plot{routesReturn}, 5),
		slices.Repeat([]plot{walletsOutage, ordersOutage, earlyRollback}, 4), slices.Repeat([]plot{withdrawnCanary}, 5),
	)
)

// evenly is oneOf without rapid's preference for the first values, so that the share of each value is known.
func evenly[T any](t *rapid.T, label string, of ...T) T {
	n := 0
	for _, bit := range rapid.SliceOfN(rapid.Bool(), 8, 8).Draw(t, label) {
		n *= 2
		if bit {
			n++
		}
	}
	return of[n*len(of)/256]
}

// suit returns settings under which an outage outlasts Retention.IDs, and that have what p needs.
func (p plot) suit(t *rapid.T, s shopSettings) shopSettings {
	s.Entries = evenly(t, "entries", time.Hour, time.Hour, time.Hour, 8*time.Second)
	s.IDs = 2 * s.Entries
	s.Statements = evenly(t, "statements", true, true, true, false)
	s.WalletsFinish = evenly(t, "wallets finish", "never", "never", "when settled", "when empty")
	s.OrdersFinish, s.OrdersKeep = "when done", false

	p.settings(t, &s)
	return s
}

func withRemovals(t *rapid.T, s *shopSettings) {
	s.Procedure = evenly(t, "procedure", "none", "none", "none", "rename a view")
}

func withDroppedRoutes(t *rapid.T, s *shopSettings) {
	s.Procedure = evenly(t, "procedure", "remove two routes", "remove two routes", "remove two routes", "remove a route")
	if evenly(t, "orders keep", true, true, true, false) {
		s.OrdersFinish, s.OrdersKeep = "", true
	}
}

func withNewRoute(_ *rapid.T, s *shopSettings) { s.Procedure = "add a route" }

// scenario returns a scenario that follows p. It takes its faults and its random steps from random.
func (p plot) scenario(t *rapid.T, settings shopSettings, random scenario) scenario {
	s := &script{t: t, builds: len(procedures[settings.Procedure]), random: random.steps}
	s.kit = (&shop{shopSettings: settings}).walletsBuild(true)

	// Only the later build has the route that is added.
	first := 0
	if settings.Procedure == "add a route" {
		first = 1
	}
	setups := [2]setup{s.calmed(random.setups[0], first), s.calmed(random.setups[1], first)}

	// Any episode may join those of the plot.
	episodes := p.episodes
	if evenly(t, "has another episode", false, true) {
		episodes = append(slices.Clip(episodes), evenly(t, "episode", allEpisodes...))
	}

	var endings []func()
	for i, begin := range rapid.Permutation(episodes).Draw(t, "episodes") {
		endings = append(endings, begin(s, casts[i]))
		s.improvise(1, false)
	}

	p.middle(s)

	for _, end := range endings {
		end()
	}
	s.improvise(3, true)
	return scenario{setups, s.steps}
}

// script collects the steps of a plot.
type script struct {
	t      *rapid.T
	kit    *Kit[wallet, shopCommand, shopEvent] // It encodes the commands of both services.
	builds int
	random []step // the random steps that are left
	steps  []step
}

// These are values of step.n: see run.do, run.deploy and run.outage. Each outage lasts 35 hours.
const (
	viaSubmit, viaSubmitAll              = 0, 3
	trimDeletes                          = 1
	commitsHang, checkpointsHang         = 9, 10
	stepCompletes, stepAborts            = 0, 5
	walletsDown, ordersDown, nothingDown = 1, 4, 7
)

// stepPause is the time in which the deliveries of a step normally end.
const stepPause = 100 * time.Millisecond

func (s *script) add(next step) {
	next.pause = stepPause
	s.steps = append(s.steps, next)
}

func (s *script) anyProcess() int { return evenly(s.t, "process", 0, 1) }

func (s *script) submit(to address, command shopCommand) {
	s.submitAt(s.anyProcess(), viaSubmit, to, command)
}

func (s *script) submitAt(process, via int, to address, command shopCommand) {
	encoded := must(s.kit.inside.EncodeCommand(command))
	value := envelope.Value{Type: encoded.Type, Data: encoded.Data}
	s.add(step{action: submit, process: process, n: via, request: request{address: to, command: value}})
}

func (s *script) erase(key address) {
	if evenly(s.t, "by ferryctl", false, true) {
		s.intervene(ferryctlDeletes, key)
		return
	}
	s.add(step{action: trim, process: s.anyProcess(), n: trimDeletes, request: request{address: key}})
}

func (s *script) intervene(n int, key address) {
	s.add(step{action: intervene, process: s.anyProcess(), n: n, request: request{address: key}})
}

// hang makes one kind of call for key hang in both processes, until they stop or 40 seconds have passed.
func (s *script) hang(calls int, key address) {
	for process := range 2 {
		s.steps = append(s.steps, step{action: hang, process: process, n: calls, request: request{address: key}})
	}
}

// outage first lets the views catch up. Its processes run too briefly to take over a key, which retention would then keep.
func (s *script) outage(n int) {
	s.steps[len(s.steps)-1].pause = 500 * time.Millisecond
	s.add(step{action: outage, n: n})
}

func (s *script) deploy(n int) { s.add(step{action: deploy, n: n}) }

// restartBoth restarts the processes in turn with build.
func (s *script) restartBoth(build int) {
	for process := range 2 {
		s.add(step{action: restart, process: process, setup: s.calmed(drawSetup(s.t), build)})
	}
}

// calmed returns drawn with the given build, and mostly without faults, which keep a plot from getting anywhere.
func (s *script) calmed(drawn setup, build int) setup {
	drawn.build = build
	if evenly(s.t, "calm", true, true, true, true, true, true, true, false) {
		drawn.plan = faults.Plan{Seed: drawn.plan.Seed}
		drawn.latency = min(drawn.latency, 5*time.Millisecond)
	}
	return drawn
}

// improvise adds at most limit random steps. Unless mayStop is set, it leaves out those that stop a process.
func (s *script) improvise(limit int, mayStop bool) {
	n := min(rapid.IntRange(0, limit).Draw(s.t, "random steps"), len(s.random))
	for _, next := range s.random[:n] {
		if mayStop || !slices.Contains([]string{restart, shift, outage, deploy}, next.action) {
			next.pause = min(next.pause, stepPause)
			s.steps = append(s.steps, next)
		}
	}
	s.random = s.random[n:]
}

// walletsOutage keeps a refund from an order that would otherwise be removed.
func (s *script) walletsOutage() {
	s.submit(lastCast.wallet, topUp{3})
	s.submit(lastCast.order, lastCast.place(0, evenly(s.t, "undo after", 20*time.Minute, time.Second)))
	s.outage(walletsDown)
}

// ordersOutage stops the orders after a charge but before its checkpoint, so that they repeat it a day later.
func (s *script) ordersOutage() {
	s.submit(lastCast.wallet, topUp{3})
	s.hang(checkpointsHang, lastCast.order)
	s.submit(lastCast.order, lastCast.place(0, 0))
	s.submit(lastCast.wallet, topUp{1}) // The last entry of a key keeps its ID anyway.
	s.outage(ordersDown)
}

// dropRoutesAndRollBack brings routes back after the wallets have forgotten the IDs of their commands.
func (s *script) dropRoutesAndRollBack() {
	last := s.builds - 1
	for range last - 1 {
		s.deploy(stepCompletes)
	}
	s.restartBoth(last)
	s.deploy(stepCompletes)

	s.outage(nothingDown)
	s.restartBoth(last - 1)
	if evenly(s.t, "rolls back further", false, true) {
		s.deploy(stepCompletes)
	}
}

// dropRoutesUnderProcesses drops empty routes, whose commands the wallets have forgotten, while both processes have
// them. One is restarted, which brings the routes back. It cannot advance their checkpoints, so the other delivers.
func (s *script) dropRoutesUnderProcesses() {
	const emptied = 1
	s.deploy(stepCompletes)
	s.restartBoth(emptied)
	s.outage(nothingDown)

	restarted := s.anyProcess()
	if evenly(s.t, "by ferryctl", false, true) {
		s.intervene(ferryctlDrops, lastCast.order)
	} else {
		s.add(step{action: restart, process: restarted, setup: setup{build: emptied + 1}})
		s.add(step{action: intervene, process: restarted, n: processDrops, request: request{address: lastCast.order}})
	}

	slow := setup{build: emptied}
	slow.plan.Clear.Throttle = faults.Rate{P: 1}
	s.steps = append(s.steps, step{action: restart, process: restarted, setup: slow, pause: 2 * time.Second})
	s.restartBoth(emptied)
}

// rollBackWithWorkLeft returns to a build without the route while a charge is undelivered, so a drop must be refused.
func (s *script) rollBackWithWorkLeft() {
	s.submit(lastCast.wallet, topUp{3})
	s.hang(commitsHang, lastCast.wallet)
	s.submit(lastCast.order, lastCast.place(0, 0))

	s.restartBoth(0)
	s.intervene(ferryctlDrops, lastCast.order)
	s.deploy(stepAborts)
	s.outage(nothingDown)
}
