package main

import (
	"maps"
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

// testCopies follows "Copying an example" in examples/README.md for each example that it names. If the repository
// has tags, go mod tidy would take the last release, so untagged has the arguments of a go get that takes HEAD.
func testCopies(t *testing.T, r repository, env, untagged []string) {
	commands, steps := copyInstructions(t, r)
	if len(untagged) > 0 {
		steps = strings.Replace(steps, "go mod tidy", "go get "+strings.Join(untagged, " ")+"\ngo mod tidy", 1)
	}

	for _, example := range slices.Sorted(maps.Keys(commands)) {
		t.Run(example, func(t *testing.T) {
			// Other stages run the same tests in full. Here they show that a copy lacks no file.
			const quickly = `export GOFLAGS="$GOFLAGS -short -vet=off" RAPID_CHECKS=5`

			shell := exec.Command("bash", "-euc", quickly+"\n"+commands[example]+" || exit\n"+steps)
			shell.Dir = t.TempDir()
			shell.Env = append(slices.Clip(env), "FROM="+filepath.Join(string(r), "examples", example))

			out, err := shell.CombinedOutput()
			if err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
			if hasTests := !strings.Contains(commands[example], "rm *_test.go"); hasTests && !strings.Contains(string(out), "ok  \t") {
				t.Errorf("no test was run:\n%s", out)
			}
		})
	}
}

// copyInstructions returns the command that copies each example, and the steps that make a module of the copy.
func copyInstructions(t *testing.T, r repository) (commands map[string]string, steps string) {
	t.Helper()
	page := r.read(t, "examples/README.md")

	commands = map[string]string{}
	for _, row := range copyRow.FindAllStringSubmatch(page, -1) {
		for example := range strings.SplitSeq(row[1], ", ") {
			commands[example] = row[2]
		}
	}

	block := moduleSteps.FindStringSubmatch(page)
	if block == nil || commands["dynamodb"] == "" || commands["wallet"] == "" {
		t.Fatal("examples/README.md does not say how to copy dynamodb and wallet")
	}
	return commands, block[1]
}
