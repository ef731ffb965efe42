package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

func TestRefusesTheNumberOfAnUntaggedRelease(t *testing.T) {
	t.Parallel()
	r := small(t)
	r.change(t, "CHANGELOG.md", "## v0.0.2", "## 0.10 - 2027-01-01\n\n- More.\n\n## 0.9 - 2027-01-01\n\n- Some.\n\n## v0.0.2")

	for _, version := range []string{"v0.1.0", "v0.9.1", "v0.10.0-rc.1", "v0.10.0"} {
		r.refuses(t, version, version+" is not newer than the last release in CHANGELOG.md, v0.10")
	}

	assert.Must(t, assert.Err(r.release("v0.10.1", day)))
	assert.Equal(t, newestRelease(r.read(t, "CHANGELOG.md")), "v0.10.1")
}

func TestMovesTheChangesOfThisRepository(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../../../CHANGELOG.md")
	assert.Must(t, err)
	changelog := strings.Replace(string(text), "## Unreleased\n", "## Unreleased\n\n- A change.\n", 1)

	r := repository(t.TempDir())
	assert.Must(t, write(filepath.Join(string(r), "CHANGELOG.md"), []byte(changelog)))

	if err := r.moveChanges("v0.7.0", day); err == nil {
		t.Error("0.7 was released a second time")
	}

	assert.Must(t, r.moveChanges("v99.0.0", day))
	want := "## Unreleased\n\n## v99.0.0 - 2027-01-02\n\n- A change.\n"
	if !strings.Contains(r.read(t, "CHANGELOG.md"), want) {
		t.Errorf("CHANGELOG.md lacks %q", want)
	}
}
