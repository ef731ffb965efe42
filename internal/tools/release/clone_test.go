package main

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

// TestUseAClone runs the lines under "Installing" in the README and in docs/stores.md, unchanged, in modules outside the clone.
func TestUseAClone(t *testing.T) {
	// Not parallel: TestInstallFromGit would compile the same dependencies at the same time.
	r := clone(t)
	readme := r.read(t, "README.md")
	installCore := firstBlock(t, readme, "## Installing", "bash")
	installAny := firstBlock(t, r.read(t, "docs/stores.md"), "## Installing", "bash")

	// No proxy and no repository may supply a part of goferry.
	env := append(emptyModuleCache(t, r), "GOFERRY="+string(r), "GONOPROXY="+core, "GOVCS=*:off")

	// Either way, a program that imports only the core depends on no other module of goferry.
	for name, install := range map[string]string{"readme": installCore, "readme_with_the_loop": installAny} {
		t.Run(name, func(t *testing.T) {
			u := newUser(t, env)
			u.installFor(firstBlock(t, readme, "## A pipeline", "go"), install)

			assert.Equal(t, u.goTool("run", "."), "booked: {a 500}\nrejected: insufficient funds\nbooked: {a 500}")
			assert.Equal(t, u.goTool("list", "-m", "-f", "{{.Path}}", core+"/..."), core)
		})
	}

	for _, pkg := range installable(t, r) {
		if pkg == core || strings.Contains(pkg, "/cmd/") {
			continue
		}

		t.Run(filepath.Base(pkg), func(t *testing.T) {
			u := newUser(t, env)
			u.installFor(fmt.Sprintf("package user\n\nimport _ %q\n", pkg), installAny)

			u.goTool("build", ".")
			if pkg == core+"/backends/sqlite" {
				u.writesToSQLite()
			}
		})
	}

	// TestStrangers has the time to copy all.
	t.Run("copy_wallet", func(t *testing.T) { readCopyGuide(t, r).follow(t, env, installAny, "service/wallet") })
}

// firstBlock returns the first block of code in a language that follows a heading of page.
func firstBlock(t *testing.T, page, heading, language string) string {
	t.Helper()
	block := regexp.MustCompile("(?s)\n" + heading + "\n.*?```" + language + "\n(.*?)```").FindStringSubmatch(page)
	if block == nil {
		t.Fatalf("no block of %s follows %q", language, heading)
	}
	return block[1]
}

// installFor saves source in the module, and runs the commands in install.
func (u user) installFor(source, install string) {
	u.t.Helper()
	assert.Must(u.t, write(filepath.Join(u.dir, "main.go"), []byte(source)))

	shell := exec.Command("bash", "-euc", install)
	shell.Dir, shell.Env = u.dir, u.env
	if out, err := shell.CombinedOutput(); err != nil {
		u.t.Fatalf("%v\n%s", err, out)
	}
}
