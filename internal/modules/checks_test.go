package modules_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

// A line of .ci/checks with a mistake would be skipped silently by make and by the workflows.
func TestTheTableOfChecks(t *testing.T) {
	t.Parallel()
	format := regexp.MustCompile(`^([a-z-]+) +(first|check|background|release|long|all) +([1-9]\d*)$`)
	makefiles := readAll(t, "Makefile") + readAll(t, ".ci/targets/*.mk")

	minutesOfKind := map[string]int{}
	for line := range strings.SplitSeq(readAll(t, ".ci/checks"), "\n") {
		if line == "" || line[0] == '#' {
			continue
		}

		fields := format.FindStringSubmatch(line)
		if fields == nil {
			t.Errorf("got the line %q, want a target, a kind and minutes", line)
			continue
		}
		target, kind := fields[1], fields[2]
		minutes, err := strconv.Atoi(fields[3])
		assert.Must(t, err)
		minutesOfKind[kind] += minutes

		if !regexp.MustCompile(`(?m)^` + target + `:.*## `).MatchString(makefiles) {
			t.Errorf("make help does not list %s", target)
		}
		if (kind == "long" || kind == "release") && minutes > 20 {
			t.Errorf("%s has a budget of %d minutes: split it into checks of at most 20", target, minutes)
		}
	}

	if got := minutesOfKind["release"]; got == 0 || got >= 60 {
		t.Errorf("make check-release has a budget of %d minutes, want 1 to 59", got)
	}
}

// readAll returns the text of the repository's files that match a pattern.
func readAll(t *testing.T, pattern string) string {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(root, pattern))
	assert.Must(t, err)

	var all strings.Builder
	for _, name := range names {
		text, err := os.ReadFile(name)
		assert.Must(t, err)
		all.Write(text)
	}
	return all.String()
}
