package records_test

import (
	"fmt"

	"github.com/goferry/goferry/sim/internal/explore"
	"github.com/goferry/goferry/sim/internal/records"
	"github.com/goferry/goferry/sim/internal/store"
)

// Two processes are sent batches for one key while a sweeper visits it, and any one operation may
// meet a fault.
func ExampleExplore() {
	report := records.Explore(records.Scenario{
		Processes: []records.Process{
			{Name: "w1", Calls: []records.Call{records.Submit("k", "a")}},
			{Name: "w2", Calls: []records.Call{records.Submit("k", "b")}},
			{Name: "s", Calls: []records.Call{records.Resume("k")}},
		},
		Retries: 1,
		Limits:  records.Limits{Faults: 1, Kinds: records.FailRead | records.Delay, Preemptions: 2},
	}, explore.Search{})
	fmt.Println("complete:", report.Complete)
	fmt.Println("broken:", report.Failure)
	// Output:
	// complete: true
	// broken: <nil>
}

// Without the projection's fence an entry is projected twice.
func ExampleDeepen() {
	report := records.Deepen(records.Scenario{
		Store: store.Rules{Marker: store.Watermark, Project: store.NoFence},
		Processes: []records.Process{
			{Name: "w", Calls: []records.Call{records.Submit("k", "a")}},
			{Name: "s", Calls: []records.Call{records.Resume("k")}},
		},
		Limits: records.Limits{Preemptions: 3},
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
	trace := records.Run(records.Scenario{
		Layout: records.Rows,
		Processes: []records.Process{
			{Name: "w", Calls: []records.Call{records.Submit("k", "abc")}},
			{Name: "s", Calls: []records.Call{records.Resume("k")}},
		},
		Limits: records.Limits{Faults: 1, Kinds: records.Refuse},
	}, &script)
	for _, call := range trace.Calls {
		fmt.Printf("%s: %v\n", call.Process, call)
	}
	// Output:
	// w: a projected, b committed, c projected
	// s: nothing pending
	// the last sweeper: nothing pending
}
