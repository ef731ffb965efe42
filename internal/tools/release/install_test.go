package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestInstallFromGit runs each install line of the README in an empty module, against a clone of
// HEAD, and builds what it installed.
func TestInstallFromGit(t *testing.T) {
	// Not parallel: TestStrangers would compile the same dependencies at the same time.
	r := clone(t)
	if err := r.checkPins(); err != nil {
		t.Fatal(err)
	}
	query := ""
	if outputOf(t, r, "git", "tag") != "" { // Pins build on the tags, but HEAD is what is tested.
		query = "@" + outputOf(t, r, "git", "rev-parse", "HEAD")
	}
	outputOf(t, r, "git", "checkout", "--quiet", "-B", "main")
	env := append(emptyModuleCache(t, r), "GOPRIVATE="+core, "GIT_ALLOW_PROTOCOL=file",
		"GIT_CONFIG_COUNT=1", "GIT_CONFIG_KEY_0=url.file://"+string(r)+".insteadOf", "GIT_CONFIG_VALUE_0=https://"+core)

	lines := regexp.MustCompile(`(?m)^go (get (-tool )?(\S+))`).FindAllStringSubmatch(r.read(t, "README.md"), -1)
	if len(lines) < 8 {
		t.Fatalf("got %d install lines in the README, want one for each module and command", len(lines))
	}
	for _, line := range lines {
		args, tool, pkg := strings.Fields(line[1]+query), line[2] != "", line[3]
		t.Run(filepath.Base(pkg), func(t *testing.T) {
			bin := t.TempDir()
			u := newUser(t, append(env, "GOBIN="+bin))
			u.goTool(args...)
			if tool {
				u.goTool("install", "tool")
				if _, err := os.Stat(filepath.Join(bin, filepath.Base(pkg))); err != nil {
					t.Error(err)
				}
				return
			}
			u.goTool("build", pkg)
			if pkg == core+"/backends/sqlite" {
				u.writesToSQLite()
				u.testsAnEngine()
			}
		})
	}
}
