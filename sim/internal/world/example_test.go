package world_test

import (
	"fmt"

	"github.com/goferry/goferry/sim/internal/explore"
	"github.com/goferry/goferry/sim/internal/store"
	"github.com/goferry/goferry/sim/internal/world"
)

// Two processes are sent batches for one key while a sweeper visits it, and any one operation may
// meet a fault.
func ExampleExplore() {
	report := world.Explore(world.Scenario{
		Processes: []world.Process{
			{Name: "w1", Calls: []world.Call{world.Submit("k", "a")}},
			{Name: "w2", Calls: []world.Call{world.Submit("k", "b")}},
			{Name: "s", Calls: []world.Call{world.Resume("k")}},
		},
		Retries: 1,
		Limits:  world.Limits{Faults: 1, Kinds: world.FailRead | world.Delay, Preemptions: 2},
	}, explore.Search{})
	fmt.Println("complete:", report.Complete)
	fmt.Println("broken:", report.Failure)
	// Output:
	// complete: true
	// broken: <nil>
}

// Without the projection's fence an entry is projected twice.
func ExampleDeepen() {
	report := world.Deepen(world.Scenario{
		Store: store.Rules{Marker: store.Watermark, Project: store.NoFence},
		Processes: []world.Process{
			{Name: "w", Calls: []world.Call{world.Submit("k", "a")}},
			{Name: "s", Calls: []world.Call{world.Resume("k")}},
		},
		Limits: world.Limits{Preemptions: 3},
	}, 0)
	fmt.Print(report.Failure)
	// Output:
	// #  process  does           answer     store
	// 1  w        read k         v0 m0 []   k v0 m0 log [] view []
	// 2  w        commit k [a]   v1 m0 [a]  k v1 m0 log [a] view []
	// 3  s        read k         v1 m0 [a]  k v1 m0 log [a] view []
	// 4  s        project k [a]  done       k v2 m1 log [a] view [a]; s returns: nothing pending
	// 5  w        project k [a]  done       k v3 m1 log [a] view [a a]; w returns: a projected
	// sim: law "once" broken: k: an entry is twice in the view [a a]
	// schedule: []int{0, 0, 1}
}

// A script names the steps that matter.
func ExampleRun() {
	script := explore.Script{"w put b refused"}
	trace := world.Run(world.Scenario{
		Layout: world.Rows,
		Processes: []world.Process{
			{Name: "w", Calls: []world.Call{world.Submit("k", "abc")}},
			{Name: "s", Calls: []world.Call{world.Resume("k")}},
		},
		Limits: world.Limits{Faults: 1, Kinds: world.Refuse},
	}, &script)
	for _, call := range trace.Calls {
		fmt.Printf("%s: %v\n", call.Process, call)
	}
	// Output:
	// w: a projected, b committed, c projected
	// s: nothing pending
	// the last sweeper: nothing pending
}
