package report

import (
	"fmt"
	"os"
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

	return os.WriteFile(path, []byte(before+begin+strings.TrimSpace(text)+"\n"+end+after), 0o644)
}
