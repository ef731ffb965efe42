package apitest_test

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

// unable is what the kit says of a part that needs root or a program that is missing.
const unable = "this machine cannot"

// elsewhere runs one part of a test, or all of it, in another process, with a variable in its
// environment. The pictures of its failures go to a directory that is removed afterwards.
func elsewhere(t *testing.T, test, part, variable string) (said string, err error) {
	t.Helper()
	run := "-test.run=^" + test + "$"
	if part != "" {
		run += "/^" + part + "$"
	}
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.v", run)
	cmd.Env = append(os.Environ(), variable, "TMPDIR="+t.TempDir())
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// mustGoRed runs a part that must fail and name the law. It skips the test if this machine cannot run the part.
func mustGoRed(t *testing.T, test, part, law, variable string) {
	t.Helper()
	switch said, err := elsewhere(t, test, part, variable); {
	case strings.Contains(said, unable):
		t.Skipf("not tried:\n%s", said)
	case err == nil || !strings.Contains(said, "--- FAIL: "+test+"/"+part) || !strings.Contains(said, "law \""+law+"\" broken"):
		t.Errorf("got %v, want %s to name the law %q:\n%s", err, part, law, said)
	}
}

// runPart runs one subtest of the kit in another process.
func runPart(t *testing.T, part string) (said string, err error) {
	t.Helper()
	return elsewhere(t, strings.ReplaceAll(t.Name(), "/", "$/^"), part, isFailing+"=yes")
}

// mustGoRedSaying is runPart for a part that must fail, with all of want in its report.
func mustGoRedSaying(t *testing.T, part string, want ...string) {
	t.Helper()
	said, err := runPart(t, part)
	if err == nil {
		t.Fatalf("the kit has passed the store:\n%s", said)
	}
	assert.Contains(t, said, want...)
}

// mustReport runs a test, or a part of it, that must pass. What it writes must match all of want, and is returned.
func mustReport(t *testing.T, test, part, variable string, want ...string) string {
	t.Helper()
	said, err := elsewhere(t, test, part, variable)
	if err != nil {
		t.Errorf("got %v:\n%s", err, said)
	}
	for _, text := range want {
		if !regexp.MustCompile(text).MatchString(said) {
			t.Errorf("want %s in:\n%s", text, said)
		}
	}
	return said
}

// checkPartIfTried matches the kit's report against want, in a subtest that is skipped if this machine cannot run part.
func checkPartIfTried(t *testing.T, said, part, want string) {
	t.Helper()
	t.Run(part, func(t *testing.T) {
		if reason := regexp.MustCompile(part + " +" + unable + ".*").FindString(said); reason != "" {
			t.Skip("not tried:", reason)
		}
		assert.Matches(t, said, want)
	})
}

// The test runs itself in two more processes. The first calls the helpers, and the second plays the kit.
func TestAPartThatCannotRunPassesNoCheck(t *testing.T) {
	t.Parallel()
	const role = "GOFERRY_SIM_ROLE"
	test := t.Name()

	switch os.Getenv(role) {
	case "kit":
		t.Log("power cuts", unable)
	case "helpers":
		t.Run("mustGoRed", func(t *testing.T) { mustGoRed(t, test, "power_cuts", "any law", role+"=kit") })
		t.Run("mustReport", func(t *testing.T) { mustReport(t, test, "", role+"=kit", "20 kills") })
	default:
		said, _ := elsewhere(t, test, "", role+"=helpers")
		assert.Contains(t, said, "--- SKIP: "+test+"/mustGoRed", "--- FAIL: "+test+"/mustReport")
	}
}
