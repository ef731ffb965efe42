package modules_test

import (
	"regexp"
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
