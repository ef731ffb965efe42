//go:build unix

package modules_test

import (
	"os/exec"
	"strings"
	"testing"
)

// govulncheck itself finds no vulnerability in an empty directory, and passes.
func TestVulnRefusesADatabaseWithoutAdvisories(t *testing.T) {
	t.Parallel()
	readAll(t, ".ci/targets/*.mk") // The test cache notices only the files that this process reads.

	vuln := exec.CommandContext(t.Context(), "make", "-C", root, "vuln", "VULNDB=file://"+t.TempDir())
	out, err := vuln.CombinedOutput()

	if err == nil || !strings.Contains(string(out), "VULNDB has no advisories") {
		t.Errorf("got %v and %q, want the database to be refused", err, out)
	}
}
