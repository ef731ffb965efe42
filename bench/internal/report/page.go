package report

import (
	"fmt"
	"os"
	"strings"
)

// Page is the path of the published results, relative to the root of the bench module.
const Page = "../docs/benchmarks.md"

// Publish replaces the text between <!-- name --> and <!-- /name --> in the page at path. If the page's introduction
// names this [Machine], the text does not repeat it.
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

	if introduction, _, _ := strings.Cut(string(old), "\n## "); strings.Contains(introduction, Machine()) {
		text = strings.ReplaceAll(text, " on "+Machine(), "")
	}
	return os.WriteFile(path, []byte(before+begin+strings.TrimSpace(text)+"\n"+end+after), 0o644)
}
