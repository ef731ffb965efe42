// Release makes a release of all published modules of this repository, with the same version for
// all:
//
//	make release VERSION=v0.9.0
//
// It changes their go.mod files so that they require this version of each other, moves the
// unreleased changes in CHANGELOG.md under the version, commits, and makes the tags. It publishes
// nothing. It prints the command that does.
//
// Between releases, "make pin" makes them require each other's current commits, so that they
// install without tags, and "make upkeep" fails if they do not. See docs/dev/releasing.md.
package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/mod/module"
	"golang.org/x/mod/semver"

	"github.com/goferry/goferry/internal/modules"
)

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: release ROOT VERSION|-pin|-check-pins")
		os.Exit(2)
	}
	if os.Args[2] == "-pin" {
		if err := repository(os.Args[1]).pin(); err != nil {
			fmt.Fprintln(os.Stderr, "pin:", err)
			os.Exit(1)
		}
		return
	}
	if os.Args[2] == "-check-pins" {
		if err := repository(os.Args[1]).checkPins(); err != nil {
			fmt.Fprintln(os.Stderr, "pins:", err)
			os.Exit(1)
		}
		return
	}
	push, err := repository(os.Args[1]).release(os.Args[2], time.Now())
	if err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
	fmt.Printf("%s is committed and tagged. Nothing is published yet. To publish it:\n\n\t%s\n", os.Args[2], push)
}

// repository is the root folder of a clone.
type repository string

// release commits and tags a release, and returns the command that publishes it.
func (r repository) release(version string, now time.Time) (push string, err error) {
	mods, err := r.modules()
	if err != nil {
		return "", err
	}
	if err := cmp.Or(r.checkClean(), r.checkVersion(version), checkModules(mods, version)); err != nil {
		return "", err
	}
	if err := r.moveChanges(version, now); err != nil {
		return "", err
	}
	versions := map[string]string{}
	for _, m := range mods {
		versions[m.path()] = version
	}
	if err := r.commit(mods, versions, "Release "+version); err != nil {
		return "", fmt.Errorf("%w\nThe tree was clean before: git restore . undoes the changes", err)
	}
	tags, err := r.tag(mods, version)
	return "git push --atomic origin HEAD " + strings.Join(tags, " "), err
}

func (r repository) checkClean() error {
	changes, err := r.run("", "git", "status", "--porcelain")
	if err == nil && changes != "" {
		return fmt.Errorf("the tree has changes that are not committed:\n%s", changes)
	}
	return err
}

func (r repository) checkVersion(version string) error {
	if version == "" || semver.Canonical(version) != version {
		return fmt.Errorf("%q is not a version such as v0.9.0 or v0.9.0-rc.1", version)
	}
	last, err := r.lastVersion()
	if err == nil && semver.Compare(version, last) <= 0 {
		return fmt.Errorf("%s is not newer than the last release, %s", version, last)
	}
	return err
}

// lastVersion returns the newest version for which a module has a tag, or "" if there is none.
// filter has arguments of git tag --list.
func (r repository) lastVersion(filter ...string) (last string, err error) {
	tags, err := r.run("", "git", append([]string{"tag", "--list"}, filter...)...)
	for _, tag := range strings.Fields(tags) {
		if v := path.Base(tag); semver.Compare(v, last) > 0 {
			last = v
		}
	}
	return last, err
}

// checkModules returns an error if users could not build a module: if its path lacks the major
// version, or if it is published and requires a module that is not.
func checkModules(mods []mod, version string) error {
	var all []error
	for _, m := range mods {
		if !modules.Published(m.path()) {
			continue
		}
		all = append(all, module.Check(m.path(), version))
		for _, required := range m.siblings(mods) {
			if !modules.Published(required) {
				all = append(all, fmt.Errorf("%s requires %s, which is not published", m.path(), required))
			}
		}
	}
	return errors.Join(all...)
}

// localVersion is the version at which unpublished modules require their siblings. They are built only in a
// clone, where replace lines apply, so it need not exist. It sorts after every pin and release, or the go
// command would want to raise it whenever a published sibling requires a newer version.
const localVersion = "v1.999.0-local"

// commit changes every published module to require these versions, by module path, and commits that.
func (r repository) commit(mods []mod, versions map[string]string, message string) error {
	local := map[string]string{}
	for _, m := range mods {
		local[m.path()] = localVersion
	}

	for _, m := range mods {
		required := local
		if modules.Published(m.path()) {
			required = versions
		}
		if err := m.require(required); err != nil {
			return err
		}
	}

	for _, m := range mods {
		if _, err := r.run(m.dir, "go", "mod", "tidy"); err != nil {
			return err
		}
	}
	_, err := r.run("", "git", "commit", "--all", "--message="+message)
	return err
}

// tag makes the tags of the published modules, and returns them.
func (r repository) tag(mods []mod, version string) (tags []string, err error) {
	for _, m := range mods {
		if !modules.Published(m.path()) {
			continue
		}
		tag := path.Join(m.dir, version)
		if _, err := r.run("", "git", "tag", "--annotate", "--message="+tag, tag); err != nil {
			return nil, err
		}
		tags = append(tags, tag)
	}
	return tags, nil
}

// run runs a command in a folder of the repository, and returns what it printed.
func (r repository) run(dir, name string, args ...string) (string, error) {
	cmd := exec.Command(name, args...)
	cmd.Dir = filepath.Join(string(r), dir)
	cmd.Env = append(os.Environ(), "GOWORK=off")
	out, err := cmd.Output()
	if err != nil {
		var said []byte
		if exit, ok := errors.AsType[*exec.ExitError](err); ok {
			said = exit.Stderr
		}
		return "", fmt.Errorf("%s in %s: %w\n%s%s", cmd, cmd.Dir, err, out, said)
	}
	return strings.TrimSpace(string(out)), nil
}
