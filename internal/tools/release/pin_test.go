package main

import (
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
)

func TestPin(t *testing.T) {
	t.Parallel()
	r := small(t)
	steps := []struct {
		name           string
		do             func()
		stale, commits string
	}{
		{"never pinned", func() {}, ". b", "2"},
		{"a page changed", func() { r.change(t, "CHANGELOG.md", "All", "Most") }, "", "0"},
		{"a leaf changed", func() { r.change(t, "a/a.go", "package a", "package a // A.") }, "", "0"},
		{"a sibling changed", func() { r.change(t, "b/b.go", "package b", "package b // B.") }, "b", "1"},
		{"the core changed", func() { r.change(t, "m.go", "package m", "package m // M.") }, ".", "1"},
		{"a sibling's go.mod changed", func() { r.change(t, "b/go.mod", "go 1.26.0", "go 1.26.0 // Changed.") }, "b", "1"},
		{"the pinned commit was squashed", func() {
			outputOf(t, r, "git", "reset", "--soft", "HEAD~2")
			outputOf(t, r, "git", "commit", "--message=Squash")
		}, "b", "1"},
		{"a commit that a sibling pins was squashed", func() {
			base := outputOf(t, r, "git", "rev-parse", "HEAD")
			r.change(t, "m.go", "M.", "M, too.")
			assert.Must(t, r.pin())
			outputOf(t, r, "git", "reset", "--soft", base)
			outputOf(t, r, "git", "commit", "--message=Squash")
		}, ". b", "2"},
		{"released", func() { r.releaseAfter(t, "v0.0.2") }, "", "0"},
		{"changed after a release", func() { r.change(t, "m.go", "too.", "again.") }, ".", "1"},
	}
	for i, step := range steps {
		step.do()
		if step.stale != "" { // Pseudo-versions sort by the second.
			later := time.Now().Add(time.Duration(i) * time.Hour).Format(time.RFC3339)
			outputOf(t, r, "env", "GIT_COMMITTER_DATE="+later, "git", "commit", "--amend", "--no-edit")
		}
		if got := r.staleDirs(t); got != step.stale {
			t.Errorf("%s: got stale %q, want %q", step.name, got, step.stale)
		}
		if err := r.checkPins(); (err != nil) != (step.stale != "") {
			t.Errorf("%s: the check returned %v, with stale %q", step.name, err, step.stale)
		}
		before := outputOf(t, r, "git", "rev-parse", "HEAD")
		if err := r.pin(); err != nil {
			t.Fatalf("%s: %v", step.name, err)
		}
		if got := outputOf(t, r, "git", "rev-list", "--count", before+".."); got != step.commits {
			t.Errorf("%s: got %s commits, want %s", step.name, got, step.commits)
		}
	}
	if got, want := r.read(t, "a/go.mod"), "example.com/m v0.1.1-0."; !strings.Contains(got, want) {
		t.Errorf("got\n%s\nwant %q, which sorts after the release", got, want)
	}
}

func TestPinLeavesUnpublishedModulesAlone(t *testing.T) {
	t.Parallel()
	r := small(t)
	r.change(t, "examples/go.mod", "replace", "require example.com/m/b v0.0.0\n\nreplace example.com/m/b => ../b\n\nreplace")
	r.change(t, "examples/e.go", "func main", "import _ \"example.com/m/b\"\n\nfunc main")
	assert.Must(t, r.pin())

	r.change(t, "m.go", "package m", "package m // M.")
	later := time.Now().Add(time.Hour).Format(time.RFC3339) // Pseudo-versions sort by the second.
	outputOf(t, r, "env", "GIT_COMMITTER_DATE="+later, "git", "commit", "--amend", "--no-edit")
	assert.Must(t, r.pin())

	assert.Equal(t, outputOf(t, r, "git", "diff", "--name-only", "HEAD~1"), "a/go.mod\nb/go.mod")
	outputOf(t, r, "go", "-C", "examples", "vet", "-mod=readonly", ".")
}

func (r repository) staleDirs(t *testing.T) string {
	t.Helper()
	mods, err := r.modules()
	assert.Must(t, err)
	var dirs []string
	for _, m := range r.stale(mods) {
		dirs = append(dirs, m.dir)
	}
	return strings.Join(dirs, " ")
}
