package docs_test

import (
	"cmp"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

var (
	code        = regexp.MustCompile("(?s)```.*?```")
	link        = regexp.MustCompile(`\]\(([\w./-]*)(#[^)]*)?\)`) // not those to other hosts
	target      = regexp.MustCompile("(?:`|\n)make ([a-z-]+)(?:`|(?m:$)| +[A-Z])")
	punctuation = regexp.MustCompile(`[^\w -]`)
)

// Each link of a document leads to a file, and each command of make that it names is there.
func TestDocumentsNameWhatExists(t *testing.T) {
	t.Parallel()
	makefile, seen := "", 0
	for _, file := range makefiles(t) {
		makefile += read(t, file)
	}
	err := filepath.WalkDir("..", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			if slices.Contains([]string{".git", ".cache", "bin"}, d.Name()) {
				return fs.SkipDir
			}
			return err
		}
		if filepath.Ext(path) != ".md" {
			return nil
		}
		text := code.ReplaceAllString(read(t, path), "")
		for _, m := range link.FindAllStringSubmatch(text, -1) {
			seen++
			file := filepath.Join(filepath.Dir(path), m[1])
			if m[1] == "" {
				file = path
			}
			if _, err := os.Stat(file); err != nil {
				t.Errorf("%s: %v", path, err)
			} else if m[2] != "" && filepath.Ext(file) == ".md" && !hasAnchor(read(t, file), m[2][1:]) {
				t.Errorf("%s: %s has no anchor %s", path, m[1], m[2])
			}
		}
		for _, m := range target.FindAllStringSubmatch(read(t, path), -1) {
			if !strings.Contains(makefile, "\n"+m[1]+":") {
				t.Errorf("%s names make %s, which the Makefile does not have", path, m[1])
			}
		}
		return nil
	})
	if err != nil || seen < 50 {
		t.Errorf("saw %d links: %v", seen, err)
	}
}

// hasAnchor reports whether a page has an explicit anchor, or a heading from which GitHub derives it.
func hasAnchor(page, anchor string) bool {
	for line := range strings.Lines(strings.ToLower(page)) {
		if strings.HasPrefix(line, "#") && strings.ReplaceAll(punctuation.ReplaceAllString(line, ""), " ", "-") == "-"+anchor {
			return true
		}
	}
	return strings.Contains(page, `<a id="`+anchor+`">`)
}

// Users cannot import an internal package, and its comments are written for contributors.
func TestTheManualLinksIntoNoInternalFolder(t *testing.T) {
	t.Parallel()

	for _, page := range manual(t) {
		for _, path := range internalLinks(read(t, page)) {
			t.Errorf("%s links to %s: state the fact in the page, or move the example", page, path)
		}
	}
}

// internalLinks returns the paths of a page's links that lead into an internal folder.
func internalLinks(page string) (paths []string) {
	for _, match := range link.FindAllStringSubmatch(code.ReplaceAllString(page, ""), -1) {
		if slices.Contains(strings.Split(match[1], "/"), "internal") {
			paths = append(paths, match[1])
		}
	}
	return paths
}

func TestInternalLinks(t *testing.T) {
	t.Parallel()
	tests := map[string][]string{
		"[a](../sim/internal/apitest/a_test.go)": {"../sim/internal/apitest/a_test.go"},
		"[a](internal/service/DESIGN.md#routes)": {"internal/service/DESIGN.md"},
		"[a](../internal)":                       {"../internal"},
		"[a](../ferry/a_internal_test.go)":       nil,
		"[internal](lanes.md#internal)":          nil,
	}
	for page, want := range tests {
		assert.EqualSlices(t, internalLinks(page), want)
	}
}

func TestTheArchitectureListsEveryDesign(t *testing.T) {
	t.Parallel()
	architecture := read(t, "dev/architecture.md")

	for _, page := range designs(t) {
		if !strings.Contains(architecture, "](../"+filepath.ToSlash(page)+") |") {
			t.Errorf("the table of dev/architecture.md does not list %s", page)
		}
	}
}

// Comments cite a page of design by its path from the repository's root.
func TestCitedDesignsExist(t *testing.T) {
	t.Parallel()
	citation := regexp.MustCompile(`((?:[\w-]+/)+DESIGN\.md)(?:#([\w-]+))?`)

	texts := map[string]string{}
	for _, page := range designs(t) {
		texts[page] = read(t, page)
	}

	for _, file := range files(t, ".go") {
		source := read(t, file)
		if !strings.Contains(source, designPage) {
			continue
		}
		for _, match := range citation.FindAllStringSubmatch(source, -1) {
			page, anchor := match[1], match[2]
			text, exists := texts[filepath.Join("..", page)]
			if !exists || (anchor != "" && !hasAnchor(text, anchor)) {
				t.Errorf("%s cites %s, which does not exist", file, match[0])
			}
		}
	}
}

// Comments, errors and tests cite a page by its path from the repository's root.
func TestCitedPagesExist(t *testing.T) {
	t.Parallel()
	citation := regexp.MustCompile(`\bdocs/([\w/-]+\.md)`)

	for _, file := range files(t, ".go", ".sql", ".yml", ".yaml") {
		for _, match := range citation.FindAllStringSubmatch(read(t, file), -1) {
			_, err := os.Stat(match[1])
			if err != nil {
				t.Errorf("%s cites %s, which does not exist", file, match[0])
			}
		}
	}
}

// Godoc, errors, SQL files and alerts link to the manual.
func TestCitedAnchorsExist(t *testing.T) {
	t.Parallel()
	citation := regexp.MustCompile(`(?:docs/([\w/-]+\.md)|CHANGELOG\.md)#([\w-]+)`)

	for _, file := range files(t, ".go", ".sql", ".yml") {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		for _, match := range citation.FindAllStringSubmatch(read(t, file), -1) {
			if !hasAnchor(read(t, cmp.Or(match[1], "../CHANGELOG.md")), match[2]) {
				t.Errorf("%s cites %s, which does not exist", file, match[0])
			}
		}
	}
}
