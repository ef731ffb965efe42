package main

import (
	"os"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

func TestMovingAPackageThatReleasedTestsImportFails(t *testing.T) {
	t.Parallel()
	root := edited(t, "internal/suite", "internal/suite/moved", "internal/servers", "internal/renamed")

	wantProblems(t, root, onlyHead, "internal/suite: removed, but nested/nested_test.go of HEAD imports it", "internal/servers: removed")
}

func TestPathsThatNoOtherPublishedModuleImportsMayMove(t *testing.T) {
	t.Parallel()
	root := edited(t, "internal/impl", "internal/moved", "internal/own", "internal/renamed")

	assert.Must(t, checkPaths(root, onlyHead))
}

func TestPathsOfEveryReleaseAreGuarded(t *testing.T) {
	t.Parallel()
	root := edited(t, `"example.com/m/internal/suite"`, `"fmt"`)
	commitAll(t, root)
	assert.Must(t, os.RemoveAll(root.path("internal/suite")))

	assert.Must(t, checkPaths(root, onlyHead))
	wantProblems(t, root, []string{"HEAD~1", "HEAD"}, "internal/suite: removed")
}
