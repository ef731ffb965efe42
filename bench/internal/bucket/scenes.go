package bucket

import (
	"slices"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/internal/testenv/fakebucket"
)

// The names of the figures in a sample, as the table shows them.
const (
	getsPerInput    = "GETs per input"
	putsPerInput    = "PUTs per input"
	pricePerMillion = "$ per million inputs"
	medianWait      = "median ms"
	inputsPerSecond = "inputs/s"
	percentFailed   = "% failed"

	firstInput        = "ms for a process's first input"
	requestsPerMinute = "requests a minute"
	perIdleKey        = "ms per key without old rows"
	perOldKey         = "ms per key with one old row"
)

// scene is one or more rows of the table.
type scene struct {
	name, title string
	contenders  []string
	figures     []string // Those that are published.

	measure func(round, *remote) (load.Sample, error)
}

var (
	everyContender = []string{objectPerRow, byHand, bundledStore}

	// withoutRowTable is for scenes in which an object per row would take too much CPU time.
	withoutRowTable = []string{byHand, bundledStore}
)

var scenes = []scene{
	{
		name: "quiet", title: "Quiet keys", contenders: everyContender,
		figures: []string{getsPerInput, putsPerInput, pricePerMillion, medianWait},
		measure: traffic{processes: 1, keys: 200, perSecond: 10}.measure,
	},
	{
		name: "workers", title: "300 workers on one key", contenders: everyContender,
		figures: []string{inputsPerSecond},
		measure: traffic{processes: 1, keys: 1, workers: 300}.measure,
	},
	{
		name: "three processes", title: "3 processes on one key", contenders: everyContender,
		figures: []string{percentFailed},
		measure: traffic{processes: 3, keys: 1, perSecond: 100}.measure,
	},
	{
		name: "eight processes", title: "8 processes on one key", contenders: withoutRowTable,
		figures: []string{percentFailed},
		measure: traffic{processes: 8, keys: 1, perSecond: 100}.measure,
	},
	{
		name: "pools", title: "3 pools of 10 workers on one key", contenders: everyContender,
		figures: []string{inputsPerSecond},
		measure: traffic{processes: 3, keys: 1, workers: 30}.measure,
	},
	{
		name: "slowdown", title: "30 % of requests get SlowDown", contenders: everyContender,
		figures: []string{percentFailed},
		measure: traffic{processes: 1, keys: 5, perSecond: 50, faults: fakebucket.Faults{SlowDown: 0.3}}.measure,
	},
	{
		name: "quota", title: "A quota of 20 PUTs a second", contenders: everyContender,
		figures: []string{percentFailed},
		measure: traffic{processes: 1, keys: 40, perSecond: 60, faults: fakebucket.Faults{PutsPerSecond: 20}}.measure,
	},
	{
		name: "growth", title: "After 300,000 rows", contenders: withoutRowTable,
		figures: []string{firstInput},
		measure: measureGrowth,
	},
	{
		name: "idle", title: "An idle process", contenders: everyContender,
		figures: []string{requestsPerMinute},
		measure: measureIdleness,
	},
	{
		name: "expiry", title: "`Expire`", contenders: []string{bundledStore},
		figures: []string{perIdleKey, perOldKey},
		measure: measureExpiry,
	},
}

// sceneNamed returns the scene with this name, which must exist.
func sceneNamed(name string) scene {
	return scenes[slices.IndexFunc(scenes, func(s scene) bool { return s.name == name })]
}

// round is one measurement.
type round struct {
	Scene, Contender string
	Seed             uint64
	Quick            bool
}

// run measures the round, and checks the answers. It must be called in a synctest bubble.
func (r round) run() (load.Sample, error) {
	return sceneNamed(r.Scene).measure(r, newRemote(r.Seed))
}

// scaled returns a published size or duration, or a tenth of it in a quick round.
func (r round) scaled(published int) int {
	if r.Quick {
		return published / 10
	}
	return published
}
