package docs_test

import (
	"regexp"
	"testing"
)

// Each law that is cited anywhere is on the page. That each has a test and a mutant is checked
// where they are listed, in the package mutants.
func TestLaws(t *testing.T) {
	t.Parallel()
	defined := map[string]bool{}
	for _, m := range regexp.MustCompile(`(?m)^\| (L[0-9]+) \|`).FindAllStringSubmatch(read(t, "dev/laws.md"), -1) {
		if defined[m[1]] {
			t.Errorf("laws.md has %s twice", m[1])
		}
		defined[m[1]] = true
	}
	citation := regexp.MustCompile(`\bL[0-9]{1,3}\b|Test(?:L[0-9]+(?:And)?)+[A-Z]`)
	for _, file := range files(t, ".go", ".md") {
		for _, cited := range citation.FindAllString(read(t, file), -1) {
			for _, law := range regexp.MustCompile(`L[0-9]+`).FindAllString(cited, -1) {
				if !defined[law] {
					t.Errorf("%s cites %s, which laws.md does not have", file, law)
				}
			}
		}
	}
}
