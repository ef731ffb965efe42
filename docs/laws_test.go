package docs_test

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

var (
	// lawCitation matches "law GracefulClose" and "laws OneOrder, OneResult and Jitter", even across lines.
	lawCitation = regexp.MustCompile(`\b[Ll]aw(\s+[A-Z]\w+|s\s+[A-Z]\w+(,\s+[A-Z]\w+)*(\s+(and|or)\s+[A-Z]\w+)?)`)
	lawName     = regexp.MustCompile(`[A-Z]\w+`)
	lawOfTest   = regexp.MustCompile(`\bTest([A-Z][A-Za-z]+)_`)
	lawNumber   = regexp.MustCompile(`\bL\d{1,3}\b|\bTestL\d+`)

	// commentOrTest matches a paragraph of a comment, or the name of a test.
	commentOrTest = regexp.MustCompile(`(?m)// .*(\n\t*// .*)*|^func Test\w+`)
)

// Each law that is cited anywhere is on the page, and each law of the page has a test.
func TestLaws(t *testing.T) {
	t.Parallel()
	defined := map[string]bool{}
	for _, law := range lawsInColumn(read(t, "dev/laws.md"), "Law") {
		if defined[law] {
			t.Errorf("laws.md has %s twice", law)
		}
		defined[law] = true
	}

	untested := maps.Clone(defined)
	for _, file := range files(t, ".go", ".md") {
		text := read(t, file)
		if strings.HasSuffix(file, ".go") {
			text = strings.Join(commentOrTest.FindAllString(text, -1), "\n\n")
		}
		for _, law := range citedLaws(text) {
			if strings.HasSuffix(file, "_test.go") {
				delete(untested, law)
			}
			if !defined[law] {
				t.Errorf("%s cites the law %s, which laws.md does not have", file, law)
			}
		}
		for _, number := range lawNumber.FindAllString(text, -1) {
			t.Errorf("%s has %s: cite a law by its name in laws.md", file, number)
		}
	}

	for law := range untested {
		t.Errorf("no test cites the law %s", law)
	}
}

// citedLaws returns the laws that text cites in tables, in sentences and in the names of tests.
func citedLaws(text string) []string {
	laws := lawsInColumn(text, "Laws")
	plain := strings.NewReplacer("`", "", "//", "", "\n\n", ". ").Replace(text) // A citation ends with its paragraph.
	for _, cited := range lawCitation.FindAllStringSubmatch(plain, -1) {
		laws = append(laws, lawName.FindAllString(cited[1], -1)...)
	}
	for _, test := range lawOfTest.FindAllStringSubmatch(plain, -1) {
		laws = append(laws, test[1])
	}
	return laws
}

// lawsInColumn returns the names under a heading, in all Markdown tables of text.
func lawsInColumn(text, heading string) (laws []string) {
	for block := range strings.SplitSeq(text, "\n\n") {
		header, rows, _ := strings.Cut(block, "\n")
		column := slices.Index(strings.Split(header, "|"), " "+heading+" ")
		if column < 0 {
			continue
		}
		for row := range strings.Lines(rows) {
			if cells := strings.Split(row, "|"); column < len(cells) {
				laws = append(laws, lawName.FindAllString(cells[column], -1)...)
			}
		}
	}
	return laws
}

func TestCitedLaws(t *testing.T) {
	t.Parallel()
	tests := []struct{ text, want string }{
		{"It obeys law `Jitter` and Close waits.", "Jitter"},
		{"// Laws Jitter, Timers and\n// OneOrder: Close waits.", "Jitter Timers OneOrder"},
		{"func TestJitter_IsUniform", "Jitter"},
		{"| Subject | Laws |\n| --- | --- |\n| `Close` | `Jitter`, `Timers` |\n", "Jitter Timers"},
		{"# Laws\n\nThe laws of Close", ""},
	}
	for _, tt := range tests {
		assert.Equal(t, strings.Join(citedLaws(tt.text), " "), tt.want)
	}
}
