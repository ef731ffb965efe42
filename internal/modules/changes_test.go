//go:build unix

package modules_test

import (
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

// withLinters returns a clone of two modules, of which only the root is in the workspace. Its staticcheck fails, and its
// errorlint prints its packages and its workspace.
func withLinters(t *testing.T) clone {
	t.Helper()
	return newClone(t, map[string]string{
		"bin/staticcheck":  "#!/bin/sh\nexit 1\n",
		"bin/go-errorlint": "#!/bin/sh\nshift 4\necho linted \"$@\" in $GOWORK\n",
		"edited/p.go":      "package p\n",
		"gone/p.go":        "package p\n",
		"same/p.go":        "package p\n",
		"tools/go.mod":     "module tools\n\ngo 1.26.0\n",
		"tools/p.go":       "package p\n",
	})
}

func TestLintTakesTheChangedPackages(t *testing.T) {
	t.Parallel()
	c := withLinters(t)
	c.write("edited/p.go", "package q\n")
	c.remove("gone/p.go")
	c.write("same/testdata/p.go", "no Go")
	c.commit()
	c.write("p.go", "package p\n")
	c.write("tools/p_test.go", "package p\n")

	output := strings.ReplaceAll(c.mustFail(".ci/lint", "--since", "HEAD~1", ".", "tools"), c.dir, "ROOT")

	assert.EqualSlices(t, linesAfter("linted ", output), []string{"ROOT/. ROOT/edited in ROOT/.ci/go.work", "ROOT/tools in off"})
	assert.EqualSlices(t, linesAfter("FAILED ", output), []string{"staticcheck in .", "staticcheck in tools"})
}

func TestLintTakesAllPackagesInAShallowClone(t *testing.T) {
	t.Parallel()
	output := withLinters(t).mustFail(".ci/lint", "--since", strings.Repeat("1", 40), "tools")

	assert.EqualSlices(t, linesAfter("linted ", output), []string{"./... in off"})
}

func TestOnlyNewTestsAreRepeated(t *testing.T) {
	t.Parallel()
	declare := func(names ...string) string {
		return testFile("func " + strings.Join(names, "(t *testing.T) {}\nfunc ") + "(t *testing.T) {}")
	}
	c := newClone(t, map[string]string{
		".ci/stress":      "#!/bin/sh\necho stressed \"$@\"\nexit 1\n",
		"p_test.go":       declare("TestOfTheRoot"),
		"a/old_test.go":   declare("TestOld", "TestMoved"),
		"a/sub/p_test.go": declare("TestNew"),
	})
	assert.Contains(t, c.must(".ci/stress-new", "HEAD", "3"), "no test is new since")

	c.write("a/old_test.go", declare("TestOld", "TestNew"))
	c.commit()
	c.write("p_test.go", declare("TestOfTheRoot", "TestAdded"))
	c.write("a/new_test.go", declare("TestMoved", "TestUncommitted")+"func TestMain(m *testing.M) {}\n")
	c.write("a/slow_test.go", "//go:build !race\n\n"+declare("TestWithoutTheDetector"))
	c.write("b/p.go", "package p\n")

	assert.EqualSlices(t, linesAfter("stressed ", c.mustFail(".ci/stress-new", "HEAD~1", "3", "-race")), []string{
		". 3 -race -run ^(TestAdded)$",
		"a 3 -race -run ^(TestNew|TestUncommitted)$",
	})
}
