// Package scenarios_test simulates the code of fold and projected on a log: every history of small
// worlds, and random ones.
package scenarios_test

import (
	"testing"

	"github.com/goferry/goferry/sim/internal/harness"
	"github.com/goferry/goferry/sim/internal/logs"
)

func TestMain(m *testing.M) { harness.Main(m, 10_000) }

// situations are those that a simulation should have seen.
func situations() []string {
	all := []string{"read refused", "entries refused", "list refused", "commit conflict", "move conflict", "late write", "row refused for good", "left", "parked"}
	for _, write := range []string{"commit", "put", "move", "register"} {
		all = append(all, write+" refused", write+" reply lost", write+" delayed", write+" crash")
	}
	return append(all, "trimmed", "trim refused", "trim reply lost", "trim delayed", "trim crash",
		"late in an audit", "all shown in an audit")
}

func process(name string, calls ...string) logs.Process {
	return logs.Process{Name: name, Calls: calls}
}

func trimmer(name string, calls ...string) logs.Process {
	return logs.Process{Name: name, Calls: calls, Trims: true}
}

func auditor(name string, calls ...string) logs.Process {
	return logs.Process{Name: name, Calls: calls, Audits: true}
}

func lateAuditor(name string, calls ...string) logs.Process {
	return logs.Process{Name: name, Calls: calls, Late: true, Audits: true}
}

func late(name string, calls ...string) logs.Process {
	return logs.Process{Name: name, Calls: calls, Late: true}
}
