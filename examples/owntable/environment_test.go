package owntable

import (
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

// Otherwise go test repeats the cached result of a skipped kit after the variable has been set.
// This test is not parallel, because it changes the environment.
func TestACopyReadsItsDatabaseURLDuringTheTest(t *testing.T) {
	started := testDatabase
	t.Cleanup(func() { testDatabase = started })

	testDatabase = ""
	t.Setenv("TEST_DATABASE_URL", started)
	assert.Equal(t, databaseURL(), started)
}
