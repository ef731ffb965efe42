package lanes

var coverageOfEnd = map[Faults]string{NoFault: "a call returned", Panic: "a call panicked", Goexit: "a call ended its goroutine"}

// Situations returns what an exploration of lanes should have seen: each way to be answered, each
// end of a linger, each end of a call, a Close in the middle, and a conflict in each of processes.
func Situations(processes ...string) []string {
	all := []string{
		"batch of more than one", "overloaded", "waited for room", "out of patience", "withdrawn",
		"unknown after leaving in flight", "still out", "not sent at close", "close with one out and one queued",
		"linger ended by time", "linger ended by a full batch", "linger ended by the key's bound",
		"linger ended by the shared bound", "linger ended by close",
		"a call panicked", "a call ended its goroutine", "an answer after a defect",
		"read refused", "commit refused", "commit answer lost", "paused", "waited for a slot after a pause",
		"answered for a projection that is still out",
	}
	for _, p := range processes {
		all = append(all, "conflict in "+p)
	}
	return all
}

// GatherSituations returns what an exploration of lanes that gather should have seen: each way into
// a wait and out of it, with inputs and without, and each reason not to wait.
func GatherSituations() []string {
	return []string{
		"gathering after a call", "gathering after vacancy",
		"gathering ended by the callers", "gathering ended by time", "gathering ended by a full batch",
		"gathering ended by the key's bound", "gathering ended by the shared bound", "gathering ended by close",

		"vacancy after a call", "vacancy after gathering", "vacancy after gathering beside a linger",
		"vacancy ended by the callers", "vacancy ended by time", "vacancy ended by the shared bound", "vacancy ended by close",
		"no room for an input of a vacant lane",

		"gathering beside a linger after a call", "gathering beside a linger after vacancy",
		"gathering after gathering beside a linger",
		"gathering beside a linger ended by the callers", "gathering beside a linger ended by time",
		"gathering beside a linger ended by close",

		"no gathering after a failed call", "no gathering after a short call",
		"no gathering after a call of GatherBelow", "no gathering after a call of a quarter of BatchTimeout",
		"no gathering for a caller who has left", "no gathering for callers who stay away",
	}
}
