package docs_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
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

// The list of decisions has each of them.
func TestDecisionsAreListed(t *testing.T) {
	t.Parallel()
	decisions, err := filepath.Glob("dev/adr/[0-9]*.md")
	if err != nil || len(decisions) == 0 {
		t.Fatalf("got %d decisions: %v", len(decisions), err)
	}
	list := read(t, "dev/adr/README.md")
	for _, decision := range decisions {
		if !strings.Contains(list, "]("+filepath.Base(decision)+")") {
			t.Errorf("dev/adr/README.md does not list %s", decision)
		}
	}
}
