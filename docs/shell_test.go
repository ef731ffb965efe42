package docs_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

var (
	fencedBlock  = regexp.MustCompile("(?s)```(\\w*)\n(.*?)```")
	quotedText   = regexp.MustCompile(`'[^']*'|"[^"]*"`)
	shellComment = regexp.MustCompile(`(^|\s)#`)
)

// An interactive zsh, the default shell of macOS, has no comments. It passes their words to the command.
func TestShellBlocksHaveNoComments(t *testing.T) {
	t.Parallel()

	for _, page := range files(t, ".md") {
		if strings.Contains(page, ".cache") {
			continue
		}
		for _, command := range commentedCommands(read(t, page)) {
			t.Errorf("%s: %q cannot be pasted into zsh: move its comment into the text", page, command)
		}
	}
}

// commentedCommands returns the lines of a page's shell blocks that have a comment.
func commentedCommands(page string) (found []string) {
	for _, block := range fencedBlock.FindAllStringSubmatch(page, -1) {
		language, body := block[1], block[2]

		for line := range strings.Lines(body) {
			line = strings.TrimSpace(line)
			if isCommand(language, line) && shellComment.MatchString(quotedText.ReplaceAllString(line, "_")) {
				found = append(found, line)
			}
		}
	}
	return found
}

// isCommand takes a block without a language for shell. If it is output that has a #, give it the language text.
func isCommand(language, line string) bool {
	switch language {
	case "", "sh", "bash", "zsh", "shell":
		return true
	case "console":
		return strings.HasPrefix(line, "$ ")
	}
	return false
}

func TestCommentedCommands(t *testing.T) {
	t.Parallel()
	tests := map[string][]string{
		"```\nmake demo # Run it.\n```":                {"make demo # Run it."},
		"1. Run:\n   ```sh\n   # List.\n   ls\n   ```": {"# List."},
		"```console\n$ ls # List.\n# output\n```":      {"$ ls # List."},
		"```bash\necho 'a # b' \"c # d\" ${#e}\n```":   nil,
		"```text\n# output\n```\n# Heading\n```\n```":  nil,
	}
	for page, want := range tests {
		assert.EqualSlices(t, commentedCommands(page), want)
	}
}
