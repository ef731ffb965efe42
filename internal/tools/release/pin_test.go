package main

import (
	"strings"
	"testing"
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
		{"the core changed", func() { r.change(t, "m.go", "package m", "package m // M.") }, ".", "2"},
		{"the pinned commit was squashed", func() {
			must(t, r, "git", "reset", "--soft", "HEAD~2")
			must(t, r, "git", "commit", "--message=Squash")
		}, "b", "1"},
		{"released", func() { r.releaseAfter(t, "v0.0.2") }, "", "0"},
		{"changed after a release", func() { r.change(t, "m.go", "M.", "N.") }, ".", "2"},
	}
	for _, step := range steps {
		step.do()
		if got := r.staleDirs(t); got != step.stale {
			t.Errorf("%s: got stale %q, want %q", step.name, got, step.stale)
		}
		before := must(t, r, "git", "rev-parse", "HEAD")
		if err := r.pin(); err != nil {
			t.Fatalf("%s: %v", step.name, err)
		}
		if got := must(t, r, "git", "rev-list", "--count", before+".."); got != step.commits {
			t.Errorf("%s: got %s commits, want %s", step.name, got, step.commits)
		}
	}
	if got, want := r.read(t, "a/go.mod"), "example.com/m/b v0.1.1-0."; !strings.Contains(got, want) {
		t.Errorf("got\n%s\nwant %q, which sorts after the release", got, want)
	}
}

func (r repository) staleDirs(t *testing.T) string {
	t.Helper()
	mods, err := r.modules()
	if err != nil {
		t.Fatal(err)
	}
	var dirs []string
	for _, m := range r.stale(mods) {
		dirs = append(dirs, m.dir)
	}
	return strings.Join(dirs, " ")
}
