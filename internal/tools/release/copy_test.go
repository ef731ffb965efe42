package main

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	copyRow     = regexp.MustCompile("(?m)^\\| (.*?) \\| `(cp .*?)` \\|")
	moduleSteps = regexp.MustCompile("(?s)```bash\n(.*?)```")
)

// copyGuide is the section "Copying an example" of examples/README.md.
type copyGuide struct {
	r        repository
	commands map[string]string // What copies the files of each example.
	steps    string            // What makes a module of them.
}

func readCopyGuide(t *testing.T, r repository) copyGuide {
	t.Helper()
	page := r.read(t, "examples/README.md")

	commands := map[string]string{}
	for _, row := range copyRow.FindAllStringSubmatch(page, -1) {
		for example := range strings.SplitSeq(row[1], ", ") {
			commands[example] = row[2]
		}
	}

	block := moduleSteps.FindStringSubmatch(page)
	if block == nil || len(commands) == 0 {
		t.Fatal("examples/README.md does not say how to copy an example")
	}
	return copyGuide{r, commands, block[1]}
}

// follow copies an example to an empty directory, adds goferry with the commands in install, and runs its tests there.
func (g copyGuide) follow(t *testing.T, env []string, install, example string) {
	command, ok := g.commands[example]
	if !ok {
		t.Fatalf("examples/README.md does not say how to copy %s", example)
	}

	// Other stages run the same tests in full. Here they show that a copy lacks no file.
	// -short leaves a fifth of the histories, and a kit fails if none of them accepts an input.
	const quickly = `export GOFLAGS="$GOFLAGS -short -vet=off" RAPID_CHECKS=50`

	shell := exec.Command("bash", "-euc", quickly+"\n"+command+" || exit\n"+g.steps+install+"\ngo test ./...")
	shell.Dir = t.TempDir()
	shell.Env = append(slices.Clip(env), "FROM="+filepath.Join(string(g.r), "examples", example))

	out, err := shell.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if hasTests := !strings.Contains(command, "rm *_test.go"); hasTests && !strings.Contains(string(out), "ok  \t") {
		t.Errorf("no test was run:\n%s", out)
	}
}
