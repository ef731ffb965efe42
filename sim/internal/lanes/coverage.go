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
