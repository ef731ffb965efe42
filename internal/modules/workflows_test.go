package modules_test

import (
	"path"
	"regexp"
	"strings"
	"testing"
)

// The workflows cannot take the latest patch of a release of Go from go.mod, so they repeat the release.
func TestWorkflowsUseTheGoOfTheModule(t *testing.T) {
	t.Parallel()
	directive := regexp.MustCompile(`(?m)^go (\d+\.\d+)`).FindStringSubmatch(readAll(t, "go.mod"))
	if directive == nil {
		t.Fatal("go.mod names no version of Go")
	}
	want := directive[1]

	versions := regexp.MustCompile(`go-version: "?([\d.]+)`).FindAllStringSubmatch(readAll(t, ".github/workflows/*"), -1)
	if len(versions) == 0 {
		t.Fatal("no workflow names a version of Go")
	}

	for _, version := range versions {
		if got := version[1]; got != want {
			t.Errorf("a workflow uses Go %s, want %s as in go.mod", got, want)
		}
	}
}

// A module that Dependabot leaves out keeps its versions, so TestOneVersion would fail every update of the others.
func TestDependabotHasEachModule(t *testing.T) {
	t.Parallel()
	config := readAll(t, ".github/dependabot.yml")

	all, _ := scan(t)
	for module := range all {
		if directory := path.Join("/", dirOf(module)); !strings.Contains(config, "- "+directory+"\n") {
			t.Errorf("add %s to the directories in .github/dependabot.yml", directory)
		}
	}
}
