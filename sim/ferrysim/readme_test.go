package ferrysim

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

// Each page has a block of three commands, and then a block that quotes the output of one of them.
func TestTheReadmesAreTrue(t *testing.T) {
	t.Parallel()
	if _, err := os.Stat("../../examples"); err != nil {
		t.Skip("the examples are a separate module, so a download of this one lacks them")
	}

	blocks := regexp.MustCompile("(?s)```\n(go run ./cmd/ferrysim .*?)```.*?```\n(.*?)```")
	shown := []string{"must never disappear", "(throttled)", "(crashes"}

	for file, quoted := range map[string]int{"../../README.md": 1, "../../docs/testing.md": 0} {
		page, err := os.ReadFile(file)
		assert.Must(t, err)
		match := blocks.FindStringSubmatch(string(page))
		if match == nil || strings.Count(match[1], "\n") != len(shown) {
			t.Fatalf("%s: got %q, want three commands and an excerpt", file, match)
		}
		commands, excerpt := strings.Split(match[1], "\n"), match[2]

		for i, want := range shown {
			output := runDocumented(t, commands[i])
			if !strings.Contains(output, want) {
				t.Errorf("%s: no %q in:\n%s", file, want, output)
			}
			if i == quoted && !isExcerpt(excerpt, output) {
				t.Errorf("%s quotes:\n%s\nwhich is not in:\n%s", file, excerpt, output)
			}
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
