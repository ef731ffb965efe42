package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
)

var day = time.Date(2027, 1, 2, 0, 0, 0, 0, time.UTC)

// files are a small repository. The order of the modules' names is not the order in which they
// require each other.
var files = map[string]string{
	"go.mod":          "module example.com/m\n\ngo 1.26.0\n",
	"m.go":            "package m\n",
	"CHANGELOG.md":    "# Changelog\n\n## Unreleased\n\n### Added\n\n- All of it.\n\n## v0.0.2 - 2027-01-01\n\n- A start.\n",
	"a/go.mod":        "module example.com/m/a\n\ngo 1.26.0\n\nrequire example.com/m/b v0.0.0\n\nrequire example.com/m v0.0.0 // indirect\n\nreplace (\n\texample.com/m => ..\n\texample.com/m/b => ../b\n)\n",
	"a/a.go":          "package a\n\nimport _ \"example.com/m/b\"\n",
	"b/go.mod":        "module example.com/m/b\n\ngo 1.26.0\n\nrequire example.com/m v0.0.0\n\nreplace example.com/m => ..\n",
	"b/b.go":          "package b\n\nimport _ \"example.com/m\"\n",
	"examples/go.mod": "module example.com/m/examples\n\ngo 1.26.0\n\nrequire example.com/m v0.0.0\n\nreplace example.com/m => ..\n",
	"examples/e.go":   "package main\n\nimport _ \"example.com/m\"\n\nfunc main() {}\n",
}

func TestRelease(t *testing.T) {
	t.Parallel()
	r := small(t)
	push, err := r.release("v0.1.0", day)
	assert.Must(t, err)
	assert.Equal(t, push, "git push --atomic origin HEAD v0.1.0 b/v0.1.0 a/v0.1.0")
	tags := outputOf(t, r, "git", "tag", "--points-at", "HEAD")
	assert.Equal(t, tags, "a/v0.1.0\nb/v0.1.0\nv0.1.0")
	if status := outputOf(t, r, "git", "status", "--porcelain"); status != "" {
		t.Errorf("left %q", status)
	}
	for name, version := range map[string]string{"a/go.mod": "v0.1.0", "b/go.mod": "v0.1.0", "examples/go.mod": localVersion} {
		want := strings.ReplaceAll(files[name], "v0.0.0", version)
		if got := r.read(t, name); got != want {
			t.Errorf("%s: got\n%s\nwant\n%s", name, got, want)
		}
	}
	want := strings.Replace(files["CHANGELOG.md"], "## Unreleased\n", "## Unreleased\n\n## v0.1.0 - 2027-01-02\n", 1)
	if got := r.read(t, "CHANGELOG.md"); got != want {
		t.Errorf("CHANGELOG.md: got\n%s\nwant\n%s", got, want)
	}
}

func TestRefusals(t *testing.T) {
	t.Parallel()
	tests := []struct{ file, old, new, version, want string }{
		{"", "", "", "", `"" is not a version`},
		{"", "", "", "0.1.0", `"0.1.0" is not a version`},
		{"", "", "", "v0.1", `"v0.1" is not a version`},
		{"", "", "", "v0.1.0+linux", `"v0.1.0+linux" is not a version`},
		{"", "", "", "v0.0.2", "v0.0.2 is not newer than the last release, v0.0.2"},
		{"", "", "", "v0.0.2-rc.1", "v0.0.2-rc.1 is not newer than the last release, v0.0.2"},
		{"", "", "", "v2.0.0", "should be v0 or v1, not v2"},
		{"CHANGELOG.md", "- All of it.\n", "", "v0.1.0", `no changes under "## Unreleased"`},
		{"CHANGELOG.md", "## Unreleased", "## Soon", "v0.1.0", `no changes under "## Unreleased"`},
		{"b/go.mod", "example.com/m v0.0.0", "example.com/m/examples v0.0.0", "v0.1.0", "example.com/m/b requires example.com/m/examples, which is not published"},
	}
	for _, test := range tests {
		t.Run(test.want, func(t *testing.T) {
			t.Parallel()
			r := small(t)
			if test.file != "" {
				r.change(t, test.file, test.old, test.new)
			}
			r.refuses(t, test.version, test.want)
		})
	}
}

func TestRefusesOtherChanges(t *testing.T) {
	t.Parallel()
	r := small(t)
	assert.Must(t, write(filepath.Join(string(r), "new.go"), []byte("package m\n")))
	r.refuses(t, "v0.1.0", "not committed:\n?? new.go")
}

// refuses checks that a release fails with this reason, and changes nothing.
func (r repository) refuses(t *testing.T, version, reason string) {
	t.Helper()
	state := func() string {
		return outputOf(t, r, "git", "rev-parse", "HEAD") + outputOf(t, r, "git", "tag") + outputOf(t, r, "git", "status", "--porcelain")
	}
	before := state()
	if _, err := r.release(version, day); err == nil || !strings.Contains(err.Error(), reason) {
		t.Errorf("got %v, want %q", err, reason)
	}
	if after := state(); after != before {
		t.Errorf("left %q, want %q", after, before)
	}
}

func small(t *testing.T) repository {
	t.Helper()
	r := repository(t.TempDir())
	outputOf(t, r, "git", "init", "--quiet")
	for name, text := range files {
		assert.Must(t, write(filepath.Join(string(r), name), []byte(text)))
	}
	r.configure(t)
	outputOf(t, r, "git", "add", ".")
	outputOf(t, r, "git", "commit", "--quiet", "--message=All of it")
	outputOf(t, r, "git", "tag", "b/v0.0.2")
	return r
}

// configure sets a name for commits, and turns signatures off, so that git does not depend on the
// user who runs the test.
func (r repository) configure(t *testing.T) {
	t.Helper()
	for _, setting := range []string{"user.name=t", "user.email=t@example.com", "commit.gpgSign=false", "tag.gpgSign=false"} {
		name, value, _ := strings.Cut(setting, "=")
		outputOf(t, r, "git", "config", name, value)
	}
}

func outputOf(t *testing.T, r repository, name string, args ...string) string {
	t.Helper()
	out, err := r.run("", name, args...)
	assert.Must(t, err)
	return out
}

func (r repository) read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(string(r), name))
	assert.Must(t, err)
	return string(text)
}

// change replaces a text in a file, and commits that.
func (r repository) change(t *testing.T, name, old, new string) {
	t.Helper()
	text := r.read(t, name)
	if !strings.Contains(text, old) {
		t.Fatalf("%s has no %q", name, old)
	}
	assert.Must(t, write(filepath.Join(string(r), name), []byte(strings.Replace(text, old, new, 1))))
	outputOf(t, r, "git", "commit", "--quiet", "--all", "--message=Change "+name)
}
