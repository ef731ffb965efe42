package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

func TestAChangeSelectsItsMutants(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	assert.Must(t, os.WriteFile(filepath.Join(root, "one_test.go"), []byte("package one\n\nfunc TestOne() {}\n"), 0o600))

	mutants := []mutant{
		{name: "fails", archive: "a.txtar", says: "TestOne", test: []string{"."}, edits: []edit{{file: "one.go"}}},
		{name: "hangs", archive: "a.txtar", says: "TestOne hangs", test: []string{"."}, edits: []edit{{file: "two.go"}}},
		{name: "law", archive: "b.txtar", says: `law "truth" broken`, dir: "store", test: []string{"./sim", "-run", "TestAll"},
			edits: []edit{{file: "three.go"}, {file: "two.go"}}},
	}

	for file, want := range map[string]string{
		"one.go":                "fails",
		"two.go":                "hangs law",
		"one_test.go":           "fails hangs",
		"other_test.go":         "",
		"b.txtar":               "law",
		"store/sim/all_test.go": "law",
		"store/sim/README.md":   "",
		"sim/all_test.go":       "",
	} {
		affected, err := affectedBy(root, []string{file}, mutants)
		assert.Must(t, err)

		var names []string
		for _, m := range affected {
			names = append(names, m.name)
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("%s: got %q, want %q", file, got, want)
		}
	}
}

func TestAMutantKnowsItsArchive(t *testing.T) {
	t.Parallel()
	for _, m := range all(t) {
		_, err := os.Stat(filepath.Join(repository, m.archive))
		if err != nil || filepath.Ext(m.archive) != ".txtar" {
			t.Fatalf("%s is in %q: %v", m.name, m.archive, err)
		}
	}
}
