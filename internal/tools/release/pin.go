package main

import (
	"bytes"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/mod/modfile"
	"golang.org/x/mod/module"
	"golang.org/x/mod/semver"

	"github.com/goferry/goferry/internal/modules"
)

// pin makes every published module require the current code of its siblings, and commits that. The pinned
// siblings still have their older pins, which is harmless, because minimal version selection takes
// the newest. Only if those are unusable, as after a rebase, does it take another commit.
func (r repository) pin() error {
	if err := r.checkClean(); err != nil {
		return err
	}
	mods, err := r.modules()
	if err != nil {
		return err
	}
	for stale := r.stale(mods); len(stale) > 0; stale = r.stale(mods) {
		versions := map[string]string{}
		for _, m := range stale {
			if versions[m.path()], err = r.pseudoVersion(m); err != nil {
				return err
			}
		}
		const message = "Pin sibling modules\n\nUsers' builds ignore replace lines, so go.mod must name the code that was tested."
		if err := r.commit(mods, versions, message); err != nil {
			return err
		}
		if mods, err = r.modules(); err != nil {
			return err
		}
	}
	return nil
}

// checkPins returns an error if pin would have something to commit.
func (r repository) checkPins() error {
	mods, err := r.modules()
	if err != nil {
		return err
	}

	var dirs []string
	for _, m := range r.stale(mods) {
		dirs = append(dirs, m.dir)
	}

	if len(dirs) > 0 {
		return fmt.Errorf("go.mod files require outdated code of the modules in %q: run make pin "+
			"(in a shallow clone, run git fetch --unshallow instead)", dirs)
	}
	return nil
}

// stale returns the modules of which a published module requires other code than that of HEAD.
func (r repository) stale(mods []mod) (stale []mod) {
	for _, m := range mods {
		if slices.ContainsFunc(mods, func(user mod) bool {
			version := user.required(m.path())
			return version != "" && modules.Published(user.path()) && !r.isCurrent(m, version, mods)
		}) {
			stale = append(stale, m)
		}
	}
	return stale
}

var (
	sourceFile = regexp.MustCompile(`\.(go|sql|html|mod)$`)
	testFile   = regexp.MustCompile(`_test\.go$|(^|/)testdata/`)
)

// isCurrent reports whether a version of m is in the history of HEAD and builds the same code.
func (r repository) isCurrent(m mod, version string, mods []mod) bool {
	revision, ok := r.revision(m, version)
	if !ok {
		return false
	}
	changed, err := r.run("", "git", "diff", "--name-only", "--no-renames", revision, "HEAD")
	return err == nil && !slices.ContainsFunc(strings.Split(changed, "\n"), func(file string) bool {
		if file == path.Join(m.dir, "go.mod") {
			return !r.onlyPinsAdvanced(m, revision, mods)
		}
		return sourceFile.MatchString(file) && !testFile.MatchString(file) && moduleDir(file, mods) == m.dir
	})
}

// revision returns the git revision of a version of m, and whether it is in the history of HEAD.
func (r repository) revision(m mod, version string) (string, bool) {
	revision, err := module.PseudoVersionRev(version)
	if err != nil {
		revision = "refs/tags/" + path.Join(m.dir, version)
	}
	_, err = r.run("", "git", "merge-base", "--is-ancestor", revision, "HEAD")
	return revision, err == nil
}

// onlyPinsAdvanced reports whether the go.mod of m at revision differs from the current one only in
// requiring versions of siblings that exist and are older.
func (r repository) onlyPinsAdvanced(m mod, revision string, mods []mod) bool {
	text, err := r.run("", "git", "show", revision+":"+path.Join(m.dir, "go.mod"))
	if err != nil {
		return false
	}
	old := m
	if old.file, err = modfile.Parse(m.name, []byte(text), nil); err != nil {
		return false
	}
	for _, sibling := range mods {
		was, is := old.required(sibling.path()), m.required(sibling.path())
		if was == is {
			continue
		}
		if _, ok := r.revision(sibling, was); !ok || semver.Compare(was, is) > 0 || old.file.AddRequire(sibling.path(), is) != nil {
			return false
		}
	}
	return bytes.Equal(modfile.Format(old.file.Syntax), modfile.Format(m.file.Syntax))
}

// moduleDir returns the folder of the module that a file belongs to.
func moduleDir(file string, mods []mod) string {
	dir := path.Dir(file)
	for dir != "." && !slices.ContainsFunc(mods, func(m mod) bool { return m.dir == dir }) {
		dir = path.Dir(dir)
	}
	return dir
}

// pseudoVersion returns the version of m at HEAD. It sorts after the last release of m.
func (r repository) pseudoVersion(m mod) (string, error) {
	last, err := r.lastVersion("--merged=HEAD", path.Join(m.dir, "v*"))
	if err != nil {
		return "", err
	}
	head, err := r.run("", "git", "log", "-1", "--no-show-signature", "--format=%ct %H")
	if err != nil {
		return "", err
	}
	var seconds int64
	var hash string
	if _, err := fmt.Sscan(head, &seconds, &hash); err != nil {
		return "", fmt.Errorf("git log printed %q: %w", head, err)
	}
	return module.PseudoVersion("", last, time.Unix(seconds, 0), hash[:12]), nil
}
