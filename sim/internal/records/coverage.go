package records

import "github.com/goferry/goferry/sim/internal/store"

var layoutOps = [...][]store.Op{
	WholeRecord: {store.Read, store.Commit, store.Project},
	Rows:        {store.Read, store.Commit, store.Missing, store.Put, store.Clear},
	LogOnly:     {store.Read, store.Commit},
}

// Situations returns what an exploration of a layout should have seen: each kind of fault at each
// operation, a crash at each write, a conflict at each fenced write, each answer, and what makes a
// call take another way.
func Situations(l Layout) []string {
	names := []string{
		"answer failed", "answer rejected", "answer committed", "batch of more than one", "retries exhausted",
		"late write landed", "late write refused", "a caller left",
	}
	if l != LogOnly {
		names = append(names, "answer projected", "replay found pending", "projection exhausted", "resume failed")
	}
	if l == Rows {
		names = append(names, "batch answered in part", "resume left rows")
	}
	for _, op := range layoutOps[l] {
		for k := range faultKinds {
			if EveryFault.fit(op)&(1<<k) != 0 {
				names = append(names, faultAt[k][op])
			}
		}
		if op.Writes() {
			names = append(names, crashAt[op])
		}
		if op.Writes() && op != store.Put {
			names = append(names, conflictAt[op])
		}
	}
	return names
}

// The names of situations at an operation, made once: they are counted at every step.
var faultAt, crashAt, conflictAt = func() (faults [faultKinds][store.Ops]string, crashes, conflicts [store.Ops]string) {
	for op := range store.Ops {
		for k, name := range faultNames {
			faults[k][op] = op.String() + " " + name
		}
		crashes[op] = "crash at " + op.String()
		conflicts[op] = op.String() + " conflict"
	}
	return faults, crashes, conflicts
}()
