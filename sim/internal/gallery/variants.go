package gallery

import (
	"github.com/goferry/goferry/sim/internal/explore"
	"github.com/goferry/goferry/sim/internal/store"
	"github.com/goferry/goferry/sim/internal/world"
)

// Variant is a world in which one rule is switched off: the law that notices, and the smallest
// counterexample, as the limits within which it is found and its schedule.
type Variant struct {
	Name                         string
	Scenario                     world.Scenario
	Law                          explore.Law
	Faults, Crashes, Preemptions int
	Schedule                     []int
}

// World is the small world in which a rule is switched off.
func World(layout world.Layout, marker store.Marker, change func(*world.Scenario)) world.Scenario {
	s := world.Scenario{
		Layout:  layout,
		Store:   store.Rules{Marker: marker},
		Retries: 1,
		Limits:  world.Limits{Faults: 2, Kinds: Usual, Crashes: 1, Preemptions: 4},
		Processes: []world.Process{
			Writer("w1", "a", "a"), Writer("w2", "b"), Sweeper("s", 1),
		},
	}
	if layout == world.LogOnly {
		s.Processes = s.Processes[:2]
	}
	change(&s)
	return s
}

// Variants has every rule that a store, a step or a program must keep, switched off in turn.
func Variants() []Variant {
	return []Variant{
		{
			Name:        "the commit of a FoldWrite has no fence",
			Scenario:    World(world.LogOnly, store.Flag, func(s *world.Scenario) { s.Store.Commit = store.NoFence }),
			Law:         world.Grows,
			Preemptions: 1,
			Schedule:    []int{0, 1},
		},
		{
			Name:     "step applies a replay again",
			Scenario: World(world.LogOnly, store.Flag, func(s *world.Scenario) { s.Mistakes.AppliesReplays = true }),
			Law:      world.Once,
			Schedule: []int{0, 0},
		},
		{
			Name: "step appends to the log it was given",
			Scenario: World(world.LogOnly, store.Flag, func(s *world.Scenario) {
				s.Mistakes.AppendsInPlace = true
				s.Processes = []world.Process{Writer("w1", "a", "b"), Writer("w2", "c")}
			}),
			Law:         world.Truth,
			Preemptions: 2,
			Schedule:    []int{0, 0, 0, 1, 1},
		},
		{
			Name:        "watermark: the projection has no fence",
			Scenario:    World(world.WholeRecord, store.Watermark, func(s *world.Scenario) { s.Store.Project = store.NoFence }),
			Law:         world.Once,
			Preemptions: 1,
			Schedule:    []int{0, 0, 0, 0, 0, 0, 1},
		},
		{
			Name: "watermark: the projection is fenced on the version only, which it does not advance",
			Scenario: World(world.WholeRecord, store.Watermark, func(s *world.Scenario) {
				s.Store.Project, s.Store.CommitsBump = store.VersionOnly, true
			}),
			Law:         world.Once,
			Preemptions: 1,
			Schedule:    []int{0, 0, 0, 0, 0, 0, 1},
		},
		{
			Name: "watermark: the commit writes back the marker it read, and is fenced on the version only",
			Scenario: World(world.WholeRecord, store.Watermark, func(s *world.Scenario) {
				s.Store.Commit, s.Store.CommitsBump, s.Store.RewindsMarker = store.VersionOnly, true, true
			}),
			Law:         world.Once,
			Preemptions: 2,
			Schedule:    []int{0, 0, 1, 1, 0, 0},
		},
		{
			Name:        "flag: the projection is fenced on the marker only",
			Scenario:    World(world.WholeRecord, store.Flag, func(s *world.Scenario) { s.Store.Project = store.MarkerOnly }),
			Law:         world.HonestMarker,
			Preemptions: 2,
			Schedule:    []int{0, 0, 1, 0, 1},
		},
		{
			Name:        "flag: the projection has no fence",
			Scenario:    World(world.WholeRecord, store.Flag, func(s *world.Scenario) { s.Store.Project = store.NoFence }),
			Law:         world.Grows,
			Preemptions: 1,
			Schedule:    []int{0, 0, 1, 0},
		},
		{
			Name:        "the commit has no fence",
			Scenario:    World(world.WholeRecord, store.Flag, func(s *world.Scenario) { s.Store.Commit = store.NoFence }),
			Law:         world.Grows,
			Preemptions: 1,
			Schedule:    []int{0, 1, 0},
		},
		{
			Name:     "answers projected straight after the commit",
			Scenario: World(world.WholeRecord, store.Flag, func(s *world.Scenario) { s.Mistakes.AnswersEarly = true }),
			Law:      world.Truth,
			Schedule: []int{0},
		},
		{
			Name:     "nobody sweeps",
			Scenario: World(world.WholeRecord, store.Flag, func(s *world.Scenario) { s.Mistakes.NoSweeper, s.Processes = true, s.Processes[:2] }),
			Law:      world.Finished,
			Crashes:  1,
			Schedule: []int{0, 0, 0, 0, 0, 1},
		},
		{
			Name:        "rows are written unconditionally",
			Scenario:    World(world.Rows, store.Flag, func(s *world.Scenario) { s.Store.RepeatsRows = true }),
			Law:         world.Once,
			Preemptions: 1,
			Schedule:    []int{0, 0, 0, 0, 0, 0, 0, 0, 0, 1},
		},
		{
			Name:     "the clear does not wait for every row",
			Scenario: World(world.Rows, store.Flag, func(s *world.Scenario) { s.Mistakes.ClearsEarly = true }),
			Law:      world.HonestMarker,
			Faults:   1,
			Schedule: []int{0, 0, 0, 0, 0, 0, 0, 0, 0, 1},
		},
		{
			Name:        "the clear has no fence",
			Scenario:    World(world.Rows, store.Flag, func(s *world.Scenario) { s.Store.Project = store.NoFence }),
			Law:         world.HonestMarker,
			Preemptions: 2,
			Schedule:    []int{0, 0, 0, 0, 1, 0, 0, 1},
		},
		{
			Name:        "the clear is fenced on the marker only",
			Scenario:    World(world.Rows, store.Flag, func(s *world.Scenario) { s.Store.Project = store.MarkerOnly }),
			Law:         world.HonestMarker,
			Preemptions: 2,
			Schedule:    []int{0, 0, 0, 0, 1, 0, 0, 1},
		},
		{
			Name:     "nobody sweeps rows",
			Scenario: World(world.Rows, store.Flag, func(s *world.Scenario) { s.Mistakes.NoSweeper, s.Processes = true, s.Processes[:2] }),
			Law:      world.Finished,
			Faults:   1,
			Schedule: []int{0, 0, 0, 0, 0, 0, 0, 0, 0, 1},
		},
	}
}
