//go:build unix

package modules_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

// clone is a small repository that has the scripts and settings of .ci, and stages of its own.
type clone struct {
	t   *testing.T
	dir string
}

// newClone commits the files, which are given by their paths.
func newClone(t *testing.T, files map[string]string) clone {
	t.Helper()
	c := clone{t, assert.Value(filepath.EvalSymlinks(t.TempDir()))}
	assert.Must(t, os.CopyFS(filepath.Join(c.dir, ".ci"), os.DirFS(filepath.Join(root, ".ci"))))

	c.write("go.mod", "module m\n\ngo 1.26.0\n")
	c.write(".ci/go.work", "go 1.26.0\n\nuse ..\n")
	c.write(".gitignore", ".cache/\n/bin/\n")
	for name, text := range files {
		c.write(name, text)
	}

	c.must("git", "init", "--quiet")
	c.commit()
	return c
}

// withStages returns a clone whose Makefile has the rules, and whose .ci/checks lists the stages.
func withStages(t *testing.T, rules string, stages ...string) clone {
	t.Helper()
	return newClone(t, map[string]string{
		"Makefile":   "include .ci/settings.mk\n" + rules,
		".ci/checks": strings.Join(stages, " check 5 -\n") + " check 5 -\n",
	})
}

func (c clone) write(name, text string) {
	c.t.Helper()
	path := filepath.Join(c.dir, name)
	assert.Must(c.t, os.MkdirAll(filepath.Dir(path), 0o755))
	assert.Must(c.t, os.WriteFile(path, []byte(text), 0o755))
}

func (c clone) remove(name string) {
	c.t.Helper()
	assert.Must(c.t, os.Remove(filepath.Join(c.dir, name)))
}

func (c clone) commit() {
	c.t.Helper()
	c.must("git", "add", "--all")
	c.must("git", "-c", "user.name=Test", "-c", "user.email=test@example.com", "commit", "--quiet", "--message=Change")
}

// run returns all output of a command, which knows nothing of the make or the git that has started this test.
func (c clone) run(name string, args ...string) (output string, passed bool) {
	cmd := exec.CommandContext(c.t.Context(), name, args...)
	cmd.Dir = c.dir
	cmd.Env = slices.DeleteFunc(cmd.Environ(), regexp.MustCompile(`^(MAKE|MFLAGS|GIT_|GOWORK)`).MatchString)
	cmd.Env = append(cmd.Env, "GIT_CONFIG_GLOBAL="+os.DevNull)

	out, err := cmd.CombinedOutput()
	c.t.Logf("%s %q: %v\n%s", name, args, err, out)
	return string(out), err == nil
}

func (c clone) must(name string, args ...string) string {
	c.t.Helper()
	output, passed := c.run(name, args...)
	if !passed {
		c.t.Fatalf("%s has failed", name)
	}
	return output
}

func (c clone) mustFail(name string, args ...string) string {
	c.t.Helper()
	output, passed := c.run(name, args...)
	if passed {
		c.t.Fatalf("%s has passed", name)
	}
	return output
}

// linesAfter returns the rest of each line that begins with the prefix.
func linesAfter(prefix, output string) (rests []string) {
	for line := range strings.SplitSeq(output, "\n") {
		if rest, ok := strings.CutPrefix(line, prefix); ok {
			rests = append(rests, rest)
		}
	}
	return rests
}

// testFile returns a file of package p with the functions.
func testFile(functions ...string) string {
	return "package p\n\nimport \"testing\"\n\n" + strings.Join(functions, "\n") + "\n"
}
