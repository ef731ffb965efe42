package report

import (
	"fmt"
	"os"
	"regexp"
	"strings"
)

// The pages with published results, relative to the root of the repository.
const (
	Page   = "docs/benchmarks.md"
	Readme = "bench/README.md"
)

// Publish replaces the text between <!-- name --> and <!-- /name --> in the page at path.
func Publish(path, name, text string) error {
	old, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	begin, end := "<!-- "+name+" -->\n", "<!-- /"+name+" -->\n"
	before, rest, _ := strings.Cut(string(old), begin)
	_, after, found := strings.Cut(rest, end)
	if !found {
		return fmt.Errorf("%s has no markers for %s", path, name)
	}

	text = nameMachine(text, before)
	return os.WriteFile(path, []byte(before+begin+strings.TrimSpace(text)+"\n"+end+after), 0o644)
}

// nameMachine replaces the description of this [Machine] in text with its name, if page has given it one in a sentence
// such as "Machine A has 2 cores (...)" or "The machine has 2 cores (...)". A page then states its hardware only once.
func nameMachine(text, page string) string {
	description := Machine()
	if strings.Contains(page, "The machine has "+description) {
		return strings.ReplaceAll(text, description, "that machine")
	}

	match := regexp.MustCompile(`Machine (\w+) has ` + regexp.QuoteMeta(description)).FindStringSubmatch(page)
	if match == nil {
		return text
	}
	return strings.ReplaceAll(text, description, "machine "+match[1])
}
