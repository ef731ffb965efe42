// Package changes finds the files and lines of a git working tree that have changed since a commit.
package changes

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
)

// Set is a set of changed files, with the changed lines of each. The zero value is empty.
type Set struct {
	lines map[string][]span // by file; empty for a file that was deleted or only renamed
}

// span is a range of lines that includes both ends.
type span struct {
	first, last int
}

// Since compares the working tree under root with the merge base of base and HEAD. It includes
// committed, staged and unstaged changes, and untracked files that are not ignored.
func Since(root, base string) (Set, error) {
	repo := repository{root: root}
	start, err := repo.mergeBase(base)
	if err != nil {
		return Set{}, err
	}

	temp, err := os.MkdirTemp("", "changes")
	if err != nil {
		return Set{}, err
	}
	defer os.RemoveAll(temp)

	repo, err = repo.withUntrackedFiles(temp)
	if err != nil {
		return Set{}, err
	}

	patch, err := repo.diff(start, "--find-renames", "--unified=0")
	if err != nil {
		return Set{}, err
	}
	lines, err := parsePatch(patch)
	if err != nil {
		return Set{}, err
	}

	// Without rename detection, the list has both names of a renamed file.
	names, err := repo.diff(start, "--no-renames", "--name-only", "-z")
	if err != nil {
		return Set{}, err
	}
	for name := range strings.SplitSeq(names, "\x00") {
		if _, known := lines[name]; !known && name != "" {
			lines[name] = nil
		}
	}

	return Set{lines: lines}, nil
}

// Files returns the changed files, sorted, as slash paths relative to the root. It includes deleted
// files and both names of a renamed file.
func (s Set) Files() []string {
	return slices.Sorted(maps.Keys(s.lines))
}

// Touches reports whether any line from firstLine to lastLine of today's file has changed. Lines count
// from 1. A deletion touches the lines on both sides of it, and a rename touches no line.
func (s Set) Touches(file string, firstLine, lastLine int) bool {
	return slices.ContainsFunc(s.lines[file], func(changed span) bool {
		return changed.first <= lastLine && firstLine <= changed.last
	})
}

// mergeBase returns the latest common ancestor of base and HEAD.
func (r repository) mergeBase(base string) (string, error) {
	if strings.TrimSpace(base) == "" {
		return "", errors.New("changes: no base commit was given")
	}

	commit, err := r.git("rev-parse", "--verify", "--end-of-options", base+"^{commit}")
	if err != nil {
		return "", fmt.Errorf("changes: the base %q is not a commit in %s: %w", base, r.root, err)
	}

	ancestor, err := r.git("merge-base", strings.TrimSpace(commit), "HEAD")
	if err != nil {
		return "", fmt.Errorf("changes: the base %q and HEAD have no common ancestor, or the clone is shallow: %w", base, err)
	}
	return strings.TrimSpace(ancestor), nil
}
