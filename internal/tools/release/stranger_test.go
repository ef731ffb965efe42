package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/mod/module"
	"golang.org/x/mod/zip"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/pgserver"
)

const core = "github.com/goferry/goferry"

// TestStrangers releases a clone of HEAD, and publishes it in a folder. For each module it then
// does what a new user would do, with nothing but the published modules: it copies the examples of
// the module to another module and runs them. It also copies every example that examples/README.md
// has steps for.
func TestStrangers(t *testing.T) {
	r := clone(t)
	before, err := r.lastVersion()
	assert.Must(t, err)
	latest := r.releaseAfter(t, cmp.Or(before, newestRelease(r.read(t, "CHANGELOG.md"))))

	tags := strings.Fields(outputOf(t, r, "git", "tag"))
	tags = slices.DeleteFunc(tags, func(tag string) bool { return path.Base(tag) != latest })
	env := environment(t, r, tags)
	for _, tag := range tags {
		t.Run(tag, func(t *testing.T) { stranger(t, env, released(tag)) })
	}

	guide := readCopyGuide(t, r)
	for example := range guide.commands {
		t.Run("copy_"+path.Base(example), func(t *testing.T) { guide.follow(t, env, "go mod tidy", example) })
	}
}

// stranger runs the examples of a module.
func stranger(t *testing.T, env []string, m module.Version) {
	u := newUser(t, env)
	u.goTool("get", m.String())
	if got := u.goTool("list", "-m", core); got != core+" "+m.Version {
		t.Errorf("%s comes with %s, want %s", m, got, m.Version)
	}
	if strings.Contains(m.Path, "/cmd/") { // A command has no examples: it is built.
		u.goTool("get", "-tool", m.String())
		u.goTool("mod", "tidy")
		u.goTool("build", "-o", os.DevNull, m.Path)
		return
	}
	copyExamples(t, u.goTool("list", "-m", "-f", "{{.Dir}}", m.Path), u.dir)
	u.goTool("mod", "tidy")
	t.Log(u.goTool("test", "-vet=off", "./..."))
	if m.Path == core+"/backends/sqlite" {
		u.writesToSQLite()
	}
}

// copyExamples copies each example_test.go, but those of internal packages, which strangers cannot
// import. These files need no other file of their package.
func copyExamples(t *testing.T, from, to string) {
	t.Helper()
	copied := 0
	err := fs.WalkDir(os.DirFS(from), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.Name() != "example_test.go" || slices.Contains(strings.Split(name, "/"), "internal") {
			return err
		}
		copied++
		text, err := os.ReadFile(filepath.Join(from, name))
		if err != nil {
			return err
		}
		return write(filepath.Join(to, name), text)
	})
	if err != nil || copied == 0 {
		t.Fatalf("copied %d examples: %v", copied, err)
	}
}

func write(name string, text []byte) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	return os.WriteFile(name, text, 0o644)
}

// environment returns the environment of a new user: an empty module cache, a proxy with the
// modules of these tags, and a database.
func environment(t *testing.T, r repository, tags []string) []string {
	t.Helper()
	proxy := t.TempDir()
	for _, tag := range tags {
		assert.Must(t, r.publish(tag, proxy))
	}
	server, err := pgserver.Start()
	assert.Must(t, err)
	t.Cleanup(func() {
		assert.NoError(t, server.Close())
	})
	return append(emptyModuleCache(t, r, "file://"+proxy), "DATABASE_URL="+server.ConnString("postgres"))
}

// publish writes the module of a tag to a folder that has the layout of a module proxy.
func (r repository) publish(tag, proxy string) error {
	m, dir := released(tag), strings.TrimSuffix(path.Dir(tag), ".")
	goMod, err := r.run("", "git", "show", tag+":"+path.Join(dir, "go.mod"))
	if err != nil {
		return err
	}
	info, err := json.Marshal(map[string]any{"Version": m.Version, "Time": time.Now().UTC()})
	if err != nil {
		return err
	}
	var archive bytes.Buffer
	if err := zip.CreateFromVCS(&archive, m, string(r), tag, dir); err != nil {
		return err
	}
	versions := filepath.Join(proxy, m.Path, "@v")
	list, err := os.ReadFile(filepath.Join(versions, "list"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return errors.Join(
		write(filepath.Join(versions, m.Version+".mod"), []byte(goMod)),
		write(filepath.Join(versions, m.Version+".info"), info),
		write(filepath.Join(versions, m.Version+".zip"), archive.Bytes()),
		write(filepath.Join(versions, "list"), append(list, m.Version+"\n"...)),
	)
}

// released returns the module of a tag.
func released(tag string) module.Version {
	return module.Version{Path: path.Join(core, path.Dir(tag)), Version: path.Base(tag)}
}

func clone(t *testing.T) repository {
	t.Helper()
	root, err := filepath.Abs("../../..")
	assert.Must(t, err)
	r := repository(t.TempDir())
	outputOf(t, r, "git", "clone", "--quiet", root, ".")
	r.configure(t)
	return r
}

// releaseAfter makes a change, and releases it as the next minor version after version.
func (r repository) releaseAfter(t *testing.T, version string) string {
	t.Helper()
	r.change(t, "CHANGELOG.md", "## Unreleased\n", "## Unreleased\n\n- A change.\n")
	var major, minor int
	assert.Must(t, assert.Err(fmt.Sscanf(version, "v%d.%d", &major, &minor)))
	next := fmt.Sprintf("v%d.%d.0", major, minor+1)
	assert.Must(t, assert.Err(r.release(next, time.Now())))
	return next
}
