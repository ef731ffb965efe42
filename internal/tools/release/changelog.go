package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/mod/semver"
)

// moveChanges moves the unreleased changes under a new heading for the version.
func (r repository) moveChanges(version string, now time.Time) error {
	name := filepath.Join(string(r), "CHANGELOG.md")
	text, err := os.ReadFile(name)
	if err != nil {
		return err
	}

	if newest := newestRelease(string(text)); semver.Compare(version, newest) <= 0 {
		return fmt.Errorf("%s is not newer than the last release in CHANGELOG.md, %s", version, newest)
	}

	const heading = "\n## Unreleased\n"
	before, rest, _ := strings.Cut(string(text), heading)
	if changes, _, _ := strings.Cut(rest, "\n## "); !strings.Contains(changes, "\n- ") {
		return errors.New(`CHANGELOG.md has no changes under "## Unreleased"`)
	}

	moved := before + heading + "\n## " + version + " - " + now.Format(time.DateOnly) + "\n" + rest
	return os.WriteFile(name, []byte(moved), 0o644)
}

// newestRelease returns the highest version that has a heading in the changelog, or "" if there is none.
// The first releases have no tags, so only their headings, such as "## 0.20 - 2027-01-04", record their numbers.
func newestRelease(changelog string) (newest string) {
	for line := range strings.Lines(changelog) {
		words := strings.Fields(line)
		if len(words) < 2 || words[0] != "##" {
			continue
		}

		version := "v" + strings.TrimPrefix(words[1], "v")
		if semver.Compare(version, newest) > 0 { // "Unreleased" is invalid, and so compares as the lowest.
			newest = version
		}
	}

	return newest
}
