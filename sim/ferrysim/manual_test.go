package ferrysim

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/sim/internal/explore"
	"github.com/goferry/goferry/sim/internal/records"
)

func TestTheManualShowsThreeFailures(t *testing.T) {
	t.Parallel()
	checkCommands(t, "../README.md", "must never disappear", "(throttled)", "(crashes")
}

func TestTheReadmeShowsALostWrite(t *testing.T) {
	t.Parallel()
	checkCommands(t, "../../README.md", "must never disappear")
}

// Each name in the page's table selects one rule, whose absence breaks the law that the row describes.
func TestTheManualListsRulesToSwitchOff(t *testing.T) {
	t.Parallel()
	laws := map[string]explore.Law{
		"An entry is lost":            records.Grows,
		"An entry is applied twice":   records.Once,
		"An entry is projected twice": records.Once,
		"A caller is misled":          records.Truth,
		"A view stays behind":         records.Finished,
		"A row is written twice":      records.Once,
		"A missing row is forgotten":  records.HonestMarker,
	}

	page, err := os.ReadFile("../README.md")
	assert.Must(t, err)
	_, table, _ := strings.Cut(string(page), "| `NAME` |\n")
	table, _, _ = strings.Cut(table, "\n\n")
	rows := regexp.MustCompile("(?m)^\\| .* \\| (.*) \\| `(.*)` \\|$").FindAllStringSubmatch(table, -1)
	assert.Equal(t, len(rows), len(laws))

	for _, row := range rows {
		damage, names := row[1], row[2]
		for name := range strings.SplitSeq(names, "`, `") {
			output := runDocumented(t, fmt.Sprintf("go run ./cmd/ferrysim -off %q", name))
			assert.Contains(t, output, fmt.Sprintf("(the law %q)", laws[damage]))
		}
	}
}

// checkCommands runs a page's block of commands, whose outputs must contain shown, one text each. The next
// block must be an excerpt of the first output.
func checkCommands(t *testing.T, path string, shown ...string) {
	t.Helper()
	page, err := os.ReadFile(path)
	assert.Must(t, err)

	blocks := regexp.MustCompile("(?s)```\n(go run ./cmd/ferrysim .*?)```.*?```\n(.*?)```")
	match := blocks.FindStringSubmatch(string(page))
	if match == nil || strings.Count(match[1], "\n") != len(shown) {
		t.Fatalf("got %q, want %d commands and an excerpt", match, len(shown))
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
	match := regexp.MustCompile(`^go run \./cmd/ferrysim (-\w+) "([\w :]+)"(?: +#.*)?$`).FindStringSubmatch(line)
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
