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

// .ci/run installs everything for a target that .ci/needs does not list, and nobody would notice the waste.
func TestEachTargetHasItsNeeds(t *testing.T) {
	t.Parallel()
	var listed []string
	for _, branch := range regexp.MustCompile(`(?m)^\t([a-z].*)\)( ;;)?$`).FindAllStringSubmatch(readAll(t, ".ci/needs"), -1) {
		listed = append(listed, strings.Split(branch[1], " | ")...)
	}

	makefiles := readAll(t, "Makefile") + readAll(t, ".ci/targets/*.mk")
	rules := regexp.MustCompile(`(?m)^([a-z][a-z0-9-]*):`).FindAllStringSubmatch(makefiles, -1)
	if len(rules) == 0 {
		t.Fatal("found no target in the makefiles")
	}

	for _, rule := range rules {
		if target := rule[1]; !slices.Contains(listed, target) {
			t.Errorf("say in .ci/needs whether make %s needs MongoDB, PgBouncer or promtool", target)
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
		out, err := exec.CommandContext(t.Context(), filepath.Join(root, ".ci/needs"), strings.Fields(tt.arguments)...).Output()
		assert.Must(t, err)

		if got := strings.Join(strings.Fields(string(out)), " "); got != tt.want {
			t.Errorf(".ci/needs %s: got %q, want %q", tt.arguments, got, tt.want)
		}
	}
}
