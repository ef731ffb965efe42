package sim_test

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// elsewhere runs one part of a test, or all of it, in another process, with a variable in its
// environment.
func elsewhere(t *testing.T, test, part, variable string) (said string, err error) {
	t.Helper()
	run := "-test.run=^" + test + "$"
	if part != "" {
		run += "/^" + part + "$"
	}
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.v", run)
	cmd.Env = append(os.Environ(), variable)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// mustGoRed runs a part that must fail and name the law.
func mustGoRed(t *testing.T, test, part, law, variable string) {
	t.Helper()
	switch said, err := elsewhere(t, test, part, variable); {
	case strings.Contains(said, "this machine cannot"):
		t.Logf("not tried:\n%s", said)
	case err == nil || !strings.Contains(said, "--- FAIL: "+test+"/"+part) || !strings.Contains(said, "law \""+law+"\" broken"):
		t.Errorf("got %v, want %s to name the law %q:\n%s", err, part, law, said)
	}
}

// mustReport runs a test, or a part of it, that must pass. What it writes must match all of want.
func mustReport(t *testing.T, test, part, variable string, want ...string) {
	t.Helper()
	said, err := elsewhere(t, test, part, variable)
	if err != nil {
		t.Errorf("got %v:\n%s", err, said)
	}
	for _, text := range want {
		if !regexp.MustCompile(text).MatchString(said) && !strings.Contains(said, "this machine cannot") {
			t.Errorf("want %s in:\n%s", text, said)
		}
	}
}
