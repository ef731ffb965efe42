package docs_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	goBlock     = regexp.MustCompile("(?s)```go\n(.*?)```")
	commentLine = regexp.MustCompile("\n//.*\n")
)

// Every Go block in the manual is an excerpt of one Go file in the repository, so it compiles.
// Spacing and blank lines are ignored, and a line "// ..." stands for omitted lines. A block may also omit all comment lines.
func TestSnippets(t *testing.T) {
	t.Parallel()
	var sources []string
	for _, file := range files(t, ".go") {
		source := normalize(read(t, file))
		sources = append(sources, source, withoutComments(source))
	}
	for _, page := range pages(t) {
		t.Run(strings.TrimPrefix(page, "../"), func(t *testing.T) {
			for _, block := range goBlock.FindAllStringSubmatch(read(t, page), -1) {
				snippet := normalize(block[1])
				if !slices.ContainsFunc(sources, func(source string) bool { return isExcerpt(snippet, source) }) {
					t.Errorf("no Go file contains this block:\n%s", block[1])
				}
			}
		})
	}
}

// normalize collapses spacing and wraps each non-blank line in newlines, so that only whole lines match.
func normalize(text string) string {
	var b strings.Builder
	for line := range strings.Lines(text) {
		if fields := strings.Fields(line); len(fields) > 0 {
			b.WriteString("\n" + strings.Join(fields, " ") + "\n")
		}
	}
	return b.String()
}

// withoutComments removes the comment lines of a normalized text.
func withoutComments(text string) string { return commentLine.ReplaceAllString(text, "") }

func isExcerpt(snippet, source string) bool {
	for part := range strings.SplitSeq(snippet, "\n// ...\n") {
		var found bool
		if _, source, found = strings.Cut(source, part); !found {
			return false
		}
	}
	return true
}

func TestExcerpts(t *testing.T) {
	t.Parallel()
	source := normalize("\ta()\n\n\tb(1,  2)\n\tc()\n//\td()\n")
	tests := map[string]bool{
		"a()\nb(1, 2)":     true,
		"a()\n// ...\nc()": true,
		"a()\nc()":         false,
		"c()\n// ...\na()": false,
		"b(1,":             false,
		"d()":              false,
	}
	for snippet, want := range tests {
		if got := isExcerpt(normalize(snippet), source); got != want {
			t.Errorf("%q: got %v, want %v", snippet, got, want)
		}
	}
}
