//go:build unix

package modules_test

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

// .ci/run installs everything for a target that .ci/checks does not list, and nobody would notice the waste.
func TestEachTargetHasItsNeeds(t *testing.T) {
	t.Parallel()
	makefiles := readAll(t, "Makefile") + readAll(t, ".ci/targets/*.mk")
	rules := regexp.MustCompile(`(?m)^([a-z][a-z0-9-]*):`).FindAllStringSubmatch(makefiles, -1)
	if len(rules) == 0 {
		t.Fatal("found no target in the makefiles")
	}

	lines := map[string]int{}
	for _, rule := range rules {
		lines[rule[1]] = 0
	}
	for _, c := range readChecks(t) {
		if _, exists := lines[c.target]; !exists {
			t.Errorf(".ci/checks lists %s, which is no target", c.target)
		}
		lines[c.target]++
	}

	for target, n := range lines {
		if n != 1 {
			t.Errorf("got %d lines for make %s in .ci/checks, want one that says whether it needs MongoDB, PgBouncer or promtool", n, target)
		}
	}
}

func TestATargetNeedsWhatItsStagesNeed(t *testing.T) {
	t.Parallel()
	kindsOf := map[string][]string{
		"check":         {"first", "main", "check", "background"}, // .ci/run without arguments installs the needs of check.
		"check-release": {"release"},
		"check-long":    {"release", "long"},
		"check-all":     {"first", "main", "check", "background", "release", "long"},
	}

	checks := readChecks(t)
	for _, whole := range checks {
		for _, stage := range checks {
			if !slices.Contains(kindsOf[whole.target], stage.kind) {
				continue
			}
			for _, program := range stage.needs {
				if !slices.Contains(whole.needs, program) {
					t.Errorf("%s runs %s, so it needs %s too", whole.target, stage.target, program)
				}
			}
		}
	}
}

func TestNeedsOfArguments(t *testing.T) {
	t.Parallel()
	readAll(t, ".ci/*") // The test cache notices only the files that this process reads.

	const everything = "mongodb pgbouncer promtool"
	tests := []struct{ arguments, want string }{
		{"", everything},
		{"check", everything},
		{"no-such-target", everything},
		{"lint", ""},
		{"race NEWEST_GO=", ""},
		{"services", "pgbouncer promtool"},
		{"postgres-rest lint recovery", "mongodb pgbouncer"},
		{"lint PKG=backends/mongodb", "mongodb pgbouncer"},
		{"check-long", "mongodb pgbouncer"},
	}
	for _, tt := range tests {
		arguments := strings.Fields("--needs " + tt.arguments)
		out, err := exec.CommandContext(t.Context(), filepath.Join(root, ".ci/run"), arguments...).Output()
		assert.Must(t, err)

		if got := strings.Join(strings.Fields(string(out)), " "); got != tt.want {
			t.Errorf(".ci/run --needs %s: got %q, want %q", tt.arguments, got, tt.want)
		}
	}
}
