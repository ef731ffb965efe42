package ferrysim

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

// The page has a block of three commands, and then a block that quotes the output of the first.
func TestTheManualShowsThreeFailures(t *testing.T) {
	t.Parallel()

	page, err := os.ReadFile("../../docs/testing.md")
	assert.Must(t, err)

	blocks := regexp.MustCompile("(?s)```\n(go run ./cmd/ferrysim .*?)```.*?```\n(.*?)```")
	shown := []string{"must never disappear", "(throttled)", "(crashes"}

	match := blocks.FindStringSubmatch(string(page))
	if match == nil || strings.Count(match[1], "\n") != len(shown) {
		t.Fatalf("got %q, want three commands and an excerpt", match)
	}
	commands, excerpt := strings.Split(match[1], "\n"), match[2]

	for i, want := range shown {
		output := runDocumented(t, commands[i])
		assert.Contains(t, output, want)
		if i == 0 && !isExcerpt(excerpt, output) {
			t.Errorf("the page quotes:\n%s\nwhich is not in:\n%s", excerpt, output)
		}
	}
}

// runDocumented returns the output of a command line. Only -off may break a law, and it must.
func runDocumented(t *testing.T, line string) string {
	t.Helper()
	match := regexp.MustCompile(`^go run \./cmd/ferrysim (-\w+) "([\w ]+)"(?: +#.*)?$`).FindStringSubmatch(line)
	if match == nil {
		t.Fatalf("got %q, want a command with one flag", line)
	}

	var out strings.Builder
	err := run(match[1:], &out, &out)
	if match[1] == "-off" {
		assert.ErrorIs(t, err, errBroken)
	} else {
		assert.NoError(t, err)
	}
	return out.String()
}

// isExcerpt reports whether output has the lines of excerpt in order. A line of dots omits some.
func isExcerpt(excerpt, output string) bool {
	for part := range strings.SplitSeq(excerpt, "     ...\n") {
		_, rest, found := strings.Cut(output, part)
		if !found {
			return false
		}
		output = rest
	}
	return true
}
