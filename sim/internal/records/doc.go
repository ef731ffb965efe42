// Package records runs the code of the fold, projected and schedule packages in a simulated world, in
// which everything that may vary is chosen: which process goes on, which write gets lost or lands
// late, which process crashes, and when.
//
// A [Scenario] says who takes part and how much may go wrong. An [explore.Chooser] makes one
// history of it, with [Run] or, faster, with a [Checker]. [Explore] makes every history. Each is
// held to the laws, such as [Once] and [Truth]. One that breaks a law is returned as a [Trace],
// which can be read, drawn, and made again from its schedule with [explore.Replay].
//
//	report := records.Explore(records.Scenario{
//		Processes: []records.Process{
//			{Name: "w1", Calls: []records.Call{records.Submit("k", "ab")}},
//			{Name: "w2", Calls: []records.Call{records.Submit("k", "c")}},
//			{Name: "s", Calls: []records.Call{records.Resume("k")}},
//		},
//		Retries: 1,
//		Limits:  records.Limits{Faults: 1, Kinds: records.FailRead | records.Delay, Preemptions: 3},
//	}, explore.Search{})
//
// # Processes
//
// A process makes calls, on a coroutine that parks at every operation of the store. The world
// performs one operation at a time, so a history has no races, takes no time and depends on nothing
// but the choices. Code that starts goroutines of its own cannot be run this way: see package
// lanes.
//
// # Faults
//
// A write that is refused did not happen. One whose reply is lost did. One that is delayed may
// happen at any later moment, or never: when all calls have returned, one sweep must finish every
// view without it, and only then it lands.
//
// A process crashes at a write, which is then in the network. Its context ends, and its store
// becomes inert: every operation fails at once and does nothing. Code that goes on for more than
// 100 operations then breaks the law [Ends].
//
// # Every history
//
// Explore looks at each state once, however many histories lead there. It relies on the library
// keeping nothing between calls, so that what a process will do follows from what its call has
// observed. Laws of states and of answers lose nothing by that. Laws of whole histories, such as
// linearizability, need the traces of many calls of Run.
//
// Bounds on faults and preemptions keep an exploration small, and few are needed. [Deepen] raises
// them step by step, so that its counterexample is a smallest one.
//
// # Coverage
//
// A simulation that has never seen a fault proves nothing. [explore.Coverage] counts the situations
// that were seen, and its method Unseen returns those of [Situations] that were not.
package records
