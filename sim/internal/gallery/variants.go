package gallery

import (
	"github.com/goferry/goferry/sim/internal/explore"
	"github.com/goferry/goferry/sim/internal/records"
	"github.com/goferry/goferry/sim/internal/store"
)

// Variant is a world in which one rule is switched off: the law that notices, and the smallest
// counterexample, as the limits within which it is found and its schedule.
type Variant struct {
	Name                         string
	Scenario                     records.Scenario
	Law                          explore.Law
	Faults, Crashes, Preemptions int
	Schedule                     []int
}

// World is the small world in which a rule is switched off.
func World(layout records.Layout, marker store.Marker, change func(*records.Scenario)) records.Scenario {
	s := records.Scenario{
		Layout:  layout,
		Store:   store.Rules{Marker: marker},
		Retries: 1,
		Limits:  records.Limits{Faults: 2, Kinds: Usual, Crashes: 1, Preemptions: 4},
		Processes: []records.Process{
			Writer("w1", "a", "a"), Writer("w2", "b"), Sweeper("s", 1),
		},
	}
	if layout == records.LogOnly {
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
			Scenario:    World(records.LogOnly, store.Flag, func(s *records.Scenario) { s.Store.Commit = store.NoFence }),
			Law:         records.Grows,
			Preemptions: 1,
			Schedule:    []int{0, 1},
		},
		{
			Name:     "step applies a replay again",
			Scenario: World(records.LogOnly, store.Flag, func(s *records.Scenario) { s.Mistakes.AppliesReplays = true }),
			Law:      records.Once,
			Schedule: []int{0, 0},
		},
		{
			Name: "step appends to the log it was given",
			Scenario: World(records.LogOnly, store.Flag, func(s *records.Scenario) {
				s.Mistakes.AppendsInPlace = true
				s.Processes = []records.Process{Writer("w1", "a", "b"), Writer("w2", "c")}
			}),
			Law:         records.Truth,
			Preemptions: 2,
			Schedule:    []int{0, 0, 0, 1, 1},
		},
		{
			Name:        "watermark: the projection has no fence",
			Scenario:    World(records.WholeRecord, store.Watermark, func(s *records.Scenario) { s.Store.Project = store.NoFence }),
			Law:         records.Once,
			Preemptions: 1,
			Schedule:    []int{0, 0, 0, 0, 0, 0, 1},
		},
		{
			Name: "watermark: the projection is fenced on the version only, which it does not advance",
			Scenario: World(records.WholeRecord, store.Watermark, func(s *records.Scenario) {
				s.Store.Project, s.Store.CommitsBump = store.VersionOnly, true
			}),
			Law:         records.Once,
			Preemptions: 1,
			Schedule:    []int{0, 0, 0, 0, 0, 0, 1},
		},
		{
			Name: "watermark: the commit writes back the marker it read, and is fenced on the version only",
			Scenario: World(records.WholeRecord, store.Watermark, func(s *records.Scenario) {
				s.Store.Commit, s.Store.CommitsBump, s.Store.RewindsMarker = store.VersionOnly, true, true
			}),
			Law:         records.Once,
			Preemptions: 2,
			Schedule:    []int{0, 0, 1, 1, 0, 0},
		},
		{
			Name:        "flag: the projection is fenced on the marker only",
			Scenario:    World(records.WholeRecord, store.Flag, func(s *records.Scenario) { s.Store.Project = store.MarkerOnly }),
			Law:         records.HonestMarker,
			Preemptions: 2,
			Schedule:    []int{0, 0, 1, 0, 1},
		},
		{
			Name:        "flag: the projection has no fence",
			Scenario:    World(records.WholeRecord, store.Flag, func(s *records.Scenario) { s.Store.Project = store.NoFence }),
			Law:         records.Grows,
			Preemptions: 1,
			Schedule:    []int{0, 0, 1, 0},
		},
		{
			Name:        "the commit has no fence",
			Scenario:    World(records.WholeRecord, store.Flag, func(s *records.Scenario) { s.Store.Commit = store.NoFence }),
			Law:         records.Grows,
			Preemptions: 1,
			Schedule:    []int{0, 1, 0},
		},
		{
			Name:     "answers projected straight after the commit",
			Scenario: World(records.WholeRecord, store.Flag, func(s *records.Scenario) { s.Mistakes.AnswersEarly = true }),
			Law:      records.Truth,
			Schedule: []int{0},
		},
		{
			Name:     "nobody sweeps",
			Scenario: World(records.WholeRecord, store.Flag, func(s *records.Scenario) { s.Mistakes.NoSweeper, s.Processes = true, s.Processes[:2] }),
			Law:      records.Finished,
			Crashes:  1,
			Schedule: []int{0, 0, 0, 0, 0, 1},
		},
		{
			Name:        "rows are written unconditionally",
			Scenario:    World(records.Rows, store.Flag, func(s *records.Scenario) { s.Store.RepeatsRows = true }),
			Law:         records.Once,
			Preemptions: 1,
			Schedule:    []int{0, 0, 0, 0, 0, 0, 0, 0, 0, 1},
		},
		{
			Name:     "the clear does not wait for every row",
			Scenario: World(records.Rows, store.Flag, func(s *records.Scenario) { s.Mistakes.ClearsEarly = true }),
			Law:      records.HonestMarker,
			Faults:   1,
			Schedule: []int{0, 0, 0, 0, 0, 0, 0, 0, 0, 1},
		},
		{
			Name:        "the clear has no fence",
			Scenario:    World(records.Rows, store.Flag, func(s *records.Scenario) { s.Store.Project = store.NoFence }),
			Law:         records.HonestMarker,
			Preemptions: 2,
			Schedule:    []int{0, 0, 0, 0, 1, 0, 0, 1},
		},
		{
			Name:        "the clear is fenced on the marker only",
			Scenario:    World(records.Rows, store.Flag, func(s *records.Scenario) { s.Store.Project = store.MarkerOnly }),
			Law:         records.HonestMarker,
			Preemptions: 2,
			Schedule:    []int{0, 0, 0, 0, 1, 0, 0, 1},
		},
		{
			Name:     "nobody sweeps rows",
			Scenario: World(records.Rows, store.Flag, func(s *records.Scenario) { s.Mistakes.NoSweeper, s.Processes = true, s.Processes[:2] }),
			Law:      records.Finished,
			Faults:   1,
			Schedule: []int{0, 0, 0, 0, 0, 0, 0, 0, 0, 1},
		},
	}
}
