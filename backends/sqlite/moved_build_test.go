package sqlite_test

import (
	"go/build"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

// Go builds the files of Linux for Android too, whose older sandboxes kill a process that calls statx.
func TestAndroidIsBuiltWithoutStatx(t *testing.T) {
	t.Parallel()
	android := build.Default
	android.GOOS = "android"

	assert.Equal(t, assert.Value(android.MatchFile(".", "moved_linux.go")), false)
	assert.Equal(t, assert.Value(android.MatchFile(".", "moved_other.go")), true)
}
