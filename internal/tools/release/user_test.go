package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

// user is a module outside the checkout.
type user struct {
	t   *testing.T
	dir string
	env []string
}

func newUser(t *testing.T, env []string) user {
	t.Helper()
	u := user{t, t.TempDir(), env}
	u.goTool("mod", "init", "example.com/user")
	return u
}

// goTool runs the go command in the module, and returns its output.
func (u user) goTool(args ...string) string {
	u.t.Helper()
	cmd := exec.Command("go", args...)
	cmd.Dir, cmd.Env = u.dir, u.env
	out, err := cmd.CombinedOutput()
	if err != nil {
		u.t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return strings.TrimSpace(string(out))
}

// writesToSQLite runs testdata/ledger in the module, with the fixtures of the installed version.
func (u user) writesToSQLite() {
	u.t.Helper()
	assert.Must(u.t, os.CopyFS(filepath.Join(u.dir, "ledger"), os.DirFS("testdata/ledger")))
	installed := u.goTool("list", "-m", "-f", "{{.Dir}}", core+"/backends/sqlite")
	u.t.Log(u.goTool("test", "-vet=off", "-v", "./ledger", "-fixtures", filepath.Join(installed, "testdata")))
}

// testsAnEngine builds testdata/engine in the module, and runs one check of its suite.
func (u user) testsAnEngine() {
	u.t.Helper()
	assert.Must(u.t, os.CopyFS(filepath.Join(u.dir, "engine"), os.DirFS("testdata/engine")))
	const check = "TestEngine/identities"
	if out := u.goTool("test", "-mod=mod", "-vet=off", "-v", "-run", check, "./engine"); !strings.Contains(out, "--- PASS: "+check) {
		u.t.Errorf("%s did not run:\n%s", check, out)
	}
}

// emptyModuleCache returns an environment with an empty module cache. Modules come from these
// proxies, then from the module cache of this machine, then from its usual proxy.
func emptyModuleCache(t *testing.T, r repository, proxies ...string) []string {
	t.Helper()
	proxies = append(proxies, "file://"+outputOf(t, r, "go", "env", "GOMODCACHE")+"/cache/download", outputOf(t, r, "go", "env", "GOPROXY"))
	return append(os.Environ(),
		"GOMODCACHE="+t.TempDir(),
		"GOPROXY="+strings.Join(proxies, ","),
		"GOSUMDB=off", // The checksum database does not have these versions.
		"GOFLAGS=-modcacherw"+ // So that the module cache can be removed,
			" -trimpath -gcflags=all=-dwarf=false", // and so that it shares the build cache with make and with the next run.
		"GOWORK=off",
	)
}
