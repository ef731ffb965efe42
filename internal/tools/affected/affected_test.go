package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/released"
)

// small is a repository with two modules. The tests of core import fake, which imports core again.
var small = map[string]string{
	".ci/checks": `# A comment.
quick  check 1

core   long  5  ./core
store  long  5  ./store/...
specs  long  5  specs/ scripts/run
`,
	"go.mod":                    "module example.com/m\n\ngo 1.26\n",
	"README.md":                 "",
	"core/core.go":              "package core\n\nimport _ \"embed\"\n\n//go:embed sql/schema.sql\nvar Schema string\n",
	"core/sql/schema.sql":       "",
	"core/internal_test.go":     "package core\n",
	"core/core_test.go":         "package core_test\n\nimport _ \"example.com/m/fake\"\n",
	"core/testdata/fixture.txt": "",
	"fake/fake.go":              "package fake\n\nimport _ \"example.com/m/core\"\n",
	"other/other.go":            "package other\n",
	"store/go.mod":              "module example.com/m/store\n\ngo 1.26\n\nrequire example.com/m v0.0.0\n\nreplace example.com/m => ../\n",
	"store/store.go":            "package store\n",
	"store/deep/deep.go":        "package deep\n\nimport _ \"example.com/m/core\"\n",
	"specs/log.tla":             "",
	"scripts/run":               "",
}

func write(t *testing.T, root string, files map[string]string) string {
	t.Helper()
	for name, text := range files {
		file := filepath.Join(root, name)
		assert.Must(t, os.MkdirAll(filepath.Dir(file), 0o700))
		assert.Must(t, os.WriteFile(file, []byte(text), 0o600))
	}
	return root
}

// wantTargets checks which targets a change of each file affects.
func wantTargets(t *testing.T, root string, want map[string]string) {
	t.Helper()
	checks, err := readChecks(root)
	assert.Must(t, err)
	inputs, err := loadInputs(root, checks)
	assert.Must(t, err)

	for file, targets := range want {
		var got []string
		for _, c := range checks {
			if _, ok := firstDependency(c, inputs, []string{file}); ok {
				got = append(got, c.target)
			}
		}

		if strings.Join(got, " ") != targets {
			t.Errorf("%s affects %q, want %q", file, got, targets)
		}
	}
}

func TestAChangeAffectsTheChecksThatDependOnIt(t *testing.T) {
	t.Parallel()
	wantTargets(t, write(t, t.TempDir(), small), map[string]string{
		"core/core.go":              "core store",
		"core/deleted.go":           "core store",
		"core/sql/schema.sql":       "core store",
		"core/core_test.go":         "core",
		"core/testdata/fixture.txt": "core",
		"core/README.md":            "",
		"fake/fake.go":              "core",
		"fake/fake_test.go":         "",
		"other/other.go":            "",
		"go.mod":                    "core",
		"store/go.sum":              "store",
		"store/deep/deep_test.go":   "store",
		"specs/configs/new.cfg":     "specs",
		"scripts/run":               "specs",
		"specs.md":                  "",
		"README.md":                 "",
	})
}

func TestChangesAreReadFromGit(t *testing.T) {
	t.Parallel()
	root := write(t, t.TempDir(), small)
	for _, args := range [][]string{
		{"init"},
		{"add", "."},
		{"-c", "user.name=Test", "-c", "user.email=test@example.com", "commit", "--no-gpg-sign", "--message=Begin"},
	} {
		_, err := released.Run(root, "git", args...)
		assert.Must(t, err)
	}

	var targets, reasons strings.Builder
	assert.Must(t, run([]string{root, "HEAD"}, &targets, &reasons))
	assert.Equal(t, targets.String(), "")
	assert.Equal(t, reasons.String(), "The changes since HEAD affect no long check.\n")

	reasons.Reset()
	write(t, root, map[string]string{"store/new.go": "package store\n", "specs/log.tla": "changed"})
	assert.Must(t, run([]string{root, "HEAD"}, &targets, &reasons))
	assert.Equal(t, targets.String(), "store\nspecs\n")
	if !strings.Contains(reasons.String(), "5 min, because of store/new.go") {
		t.Errorf("got the reasons %q, want the budget and the file", &reasons)
	}

	if err := run([]string{root, "no-such-commit"}, io.Discard, io.Discard); err == nil {
		t.Error("an unknown base is accepted")
	}
}

// A mistake in the table must not look like a change that affects nothing.
func TestAMistakeInTheTableIsAnError(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"a long":               ".ci/checks:1: a needs a kind and a budget",
		"a long soon ./core":   "not a number of minutes",
		"a long 0 ./core":      "not a number of minutes",
		"a nightly 5 ./core":   `the kind of a is "nightly"`,
		"a long 5":             "needs inputs",
		"a check 5 ./core":     "is not a long check",
		"a long 5 ./moved":     "the input ./moved of a",
		"a long 5 moved/":      "the input moved/ of a",
		"a long 5 ./specs/...": "it has no packages",
	} {
		root := write(t, write(t, t.TempDir(), small), map[string]string{table: line})

		checks, err := readChecks(root)
		if err == nil {
			_, err = affected(root, checks, nil)
		}

		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", line, err, want)
		}
	}
}

func TestTheTableOfThisRepository(t *testing.T) {
	t.Parallel()
	root, err := filepath.Abs("../../..")
	assert.Must(t, err)
	makefile := readMakefiles(t, root)
	checks, err := readChecks(root)
	assert.Must(t, err)

	for _, c := range checks {
		if !regexp.MustCompile(`(?m)^` + c.target + `:.*## `).Match(makefile) {
			t.Errorf("make help does not list %s", c.target)
		}
		if c.kind == "long" && c.minutes > 20 {
			t.Errorf("%s has a budget of %d minutes: split it into checks of at most 20", c.target, c.minutes)
		}
	}

	wantTargets(t, root, map[string]string{
		"README.md":          "",
		"formal/configs.tsv": "formal formal-large",
		"sim/internal/lanes/scenarios/new_test.go": "race-root platforms sim-lanes sim-race",
	})
}

// readMakefiles returns the text of the Makefile, and of the files with its other targets.
func readMakefiles(t *testing.T, root string) []byte {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(root, ".ci", "targets", "*.mk"))
	assert.Must(t, err)

	var all []byte
	for _, file := range append(files, filepath.Join(root, "Makefile")) {
		text, err := os.ReadFile(file)
		assert.Must(t, err)
		all = append(all, text...)
	}
	return all
}
