// Package examples_test checks how the manual and the Makefile use the examples.
package examples_test

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

func read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	assert.Must(t, err)
	return string(text)
}

func TestManualShowsWholePrograms(t *testing.T) {
	t.Parallel()
	for page, program := range map[string]string{"../README.md": "outbox/main.go", "../docs/pipelines.md": "ownstore/main.go"} {
		if !strings.Contains(read(t, page), "```go\n"+read(t, program)+"```\n") {
			t.Errorf("%s does not show all of %s", page, program)
		}
	}
}

// make demo is a newcomer's first command, so it must download no module that goferry on SQLite does not need.
func TestDemoNeedsOnlySQLite(t *testing.T) {
	t.Parallel()
	// The match ends with the package, because the flags after it are the program's.
	recipe := regexp.MustCompile(`(?m)^demo:.*\n(?:\t.*\n)*?\tgo -C examples run (.*?\./\w+)`).FindStringSubmatch(read(t, "../Makefile"))
	if recipe == nil {
		t.Fatal("make demo does not run an example")
	}

	const core = "github.com/goferry/goferry"
	needed := modulesOf(t, core, core+"/backends/sqlite")
	for module := range modulesOf(t, strings.Fields(recipe[1])...) {
		if !needed[module] && module != core+"/examples" {
			t.Errorf("make demo needs %s", module)
		}
	}
}

// modulesOf returns the modules that a build with these flags and packages compiles.
func modulesOf(t *testing.T, args ...string) map[string]bool {
	t.Helper()
	list := exec.Command("go", append([]string{"list", "-deps", "-f", "{{with .Module}}{{.Path}}{{end}}"}, args...)...)
	list.Env = append(list.Environ(), "GOWORK=off") // As in make demo.
	list.Stderr = t.Output()
	out, err := list.Output()
	assert.Must(t, err)

	modules := map[string]bool{}
	for module := range strings.FieldsSeq(string(out)) {
		modules[module] = true
	}
	return modules
}
