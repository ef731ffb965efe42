//go:build unix

package modules_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

func TestAStageGoesOnAndNamesEachFailure(t *testing.T) {
	t.Parallel()
	c := withStages(t, `
all:
	@for m in fails unbuilt; do go test ./$$m; done
	go test ./panics ./exits
	go test -timeout=1s ./hangs
	.ci/go-test -run TestGone ./fails
	test -e alerts.yml
	echo ran the last line
`, "all")
	c.write("fails/p_test.go", testFile(
		`func TestOne(t *testing.T) { t.Run("part", func(t *testing.T) { t.Fail() }) }`,
		`func TestPasses(t *testing.T) {}`,
		`func TestTwo(t *testing.T) { t.Fail() }`))
	c.write("unbuilt/p_test.go", testFile(`func TestUnbuilt(t *testing.T) { missing() }`))
	c.write("panics/p_test.go", testFile(`func TestPanics(t *testing.T) { go panic("in a goroutine"); select {} }`))
	c.write("exits/p_test.go", testFile(`import "os"`, `func TestMain(m *testing.M) { os.Exit(1) }`))
	c.write("hangs/p_test.go", testFile(`func TestHangs(t *testing.T) { select {} }`))

	output := c.mustFail("make", "all")

	_, end, _ := strings.Cut(output, "ran the last line\n")
	assert.EqualSlices(t, linesAfter("FAILED ", end), []string{
		"m/fails TestOne",
		"m/fails TestTwo",
		"m/unbuilt [build failed]",
		"m/panics (panic: in a goroutine)",
		"m/exits (outside its tests)",
		"m/hangs (panic: test timed out after 1s)",
		"m/hangs TestHangs (still running)",
		"m/fails [no tests to run]",
		"test -e alerts.yml",
	})
}

func TestTheTableNamesTheFailuresOfAllPartsAndStages(t *testing.T) {
	t.Parallel()
	c := withStages(t, `
whole:
	@$(MAKE) $(PARTS) test-root test-others
test-root:
	@printf -- '--- FAIL: TestRoot (0.00s)\nFAIL\tm/root\t0.1s\n'; false
test-others:
	@printf -- '--- FAIL: TestOther (0.00s)\nFAIL\tm/other\t0.1s\n'; false
green:
	@true
behind:
	@false && true
`, "whole", "green", "behind")

	output := c.mustFail(".ci/stages", "whole", "green", "--", "behind")

	table := output[strings.LastIndex(output, "=== whole"):]
	assert.Matches(t, table, `^=== whole .* FAILED, .*
 +FAILED m/root TestRoot
 +FAILED m/other TestOther
=== green .* ok, .*
=== behind .* FAILED, .* in the background
 +FAILED the recipe: see its output
=== total .* FAILED
$`)
}

func TestARecipeThatIsNoStageStopsAtAFailure(t *testing.T) {
	t.Parallel()
	c := withStages(t, "publish:\n\t@false\n\techo published\n", "other")

	assert.NotContains(t, c.mustFail("make", "publish"), "published")
}

// Each of these stages does what its file in .cache says, which git ignores.
const releaseRules = `
a b c:
	@echo ran $@
	if [ -e .cache/$@ ]; then sh .cache/$@; fi
`

// checkRelease returns the stages that have run, and the last line.
func (c clone) checkRelease(only string, wantPass bool) (ran, verdict string) {
	c.t.Helper()
	output, passed := c.run(".ci/stages", "--resume", "--only", only, "a", "b", "--", "c")
	assert.Equal(c.t, passed, wantPass)

	lines := strings.Split(strings.TrimSpace(output), "\n")
	return strings.Join(linesAfter("ran ", output), " "), lines[len(lines)-1]
}

func TestAReleaseIsCheckedInParts(t *testing.T) {
	t.Parallel()
	c := withStages(t, releaseRules, "a", "b", "c")

	steps := []struct {
		only, b      string
		ran, verdict string
	}{
		{"a", "true", "a", "has yet to pass: b c"},
		{"", "false", "b c", "has yet to pass: b"},
		{"", "true", "b", "has passed every stage."},
		{"", "true", "", "has passed every stage."},
	}
	for _, step := range steps {
		c.write(".cache/b", step.b)
		ran, verdict := c.checkRelease(step.only, step.b == "true")
		assert.Equal(t, ran, step.ran)
		assert.Matches(t, verdict, step.verdict+"$")
	}

	_, refusal := c.checkRelease("d", false)
	assert.Contains(t, refusal, "d is not among the stages: a b c")
}

func TestAChangedTreeHasPassedNothing(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		change       func(clone)
		ran, verdict string
	}{
		"an edit":    {func(c clone) { c.write("go.mod", "module n\n") }, "", "commit or remove these files"},
		"a new file": {func(c clone) { c.write("new.go", "") }, "", "commit or remove these files"},
		"a commit":   {func(c clone) { c.write("new.go", ""); c.commit() }, "a b c", "has passed every stage"},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := withStages(t, releaseRules, "a", "b", "c")
			c.checkRelease("", true)

			test.change(c)
			ran, verdict := c.checkRelease("", test.ran != "")
			assert.Equal(t, ran, test.ran)
			assert.Contains(t, verdict, test.verdict)
		})
	}
}

func TestAStageThatHasSeenAnotherTreeDoesNotCount(t *testing.T) {
	t.Parallel()
	c := withStages(t, releaseRules, "a", "b", "c")

	// The tree changes during a, and changes back during b.
	c.write(".cache/a", "touch new.go")
	c.write(".cache/b", "rm new.go")
	_, verdict := c.checkRelease("a b", true)

	assert.Contains(t, verdict, "has yet to pass: a b c")
}

func TestAWholeRunFailsIfAStageDoesNotCount(t *testing.T) {
	t.Parallel()
	c := withStages(t, releaseRules, "a", "b", "c")
	c.write(".cache/b", "touch new.go")

	_, verdict := c.checkRelease("", false)
	assert.Contains(t, verdict, "has changed during this run")
}

func TestIgnoringErrorsPassesNoStage(t *testing.T) {
	t.Parallel()
	c := withStages(t, releaseRules+"release:\n\t@.ci/stages --resume a b -- c\n", "a", "b", "c")
	c.write(".cache/b", "false")

	assert.Contains(t, c.must("make", "--ignore-errors", "release"), "under make -i every stage would pass")

	_, verdict := c.checkRelease("", false)
	assert.Contains(t, verdict, "has yet to pass: b")
}

func TestMakeTestRefusesWhatWouldTestNothing(t *testing.T) {
	t.Parallel()
	repository := clone{t, root}

	for _, packages := range []string{"./schedule/...", "shedule", "schedule failure", "docs/dev"} {
		assert.Contains(t, repository.mustFail("make", "test", "PKG="+packages), "PKG must be one folder with tests")
	}
	assert.Contains(t, repository.mustFail("make", "test", "PKG=", "ARGS=-run TestNothing"), "ARGS needs PKG")
}

// Whatever a change need not pass, a release must.
func TestAReleaseRunsEveryFullStage(t *testing.T) {
	t.Parallel()
	stages := strings.Fields(clone{t, root}.must("make", "--dry-run", "check-release"))

	for _, c := range readChecks(t) {
		if slices.Contains([]string{"check", "background", "release"}, c.kind) && !slices.Contains(stages, c.target) {
			t.Errorf("make check-release lacks %s", c.target)
		}
	}
}
