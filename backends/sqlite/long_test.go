// The race detector makes this test ten times as long. TestKit is for it.

//go:build !race

package sqlite_test

import (
	"os/exec"
	"testing"

	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/sim"
)

func TestLongLog(t *testing.T) {
	t.Parallel()
	slow(t)
	storetest.LongLog(t, 100_000, sim.Child[storetest.Database]{
		Start:     func(t *testing.T, dir string) *exec.Cmd { return child(t, "write long", fileIn(dir)) },
		Open:      func(t *testing.T, dir string) storetest.Database { return open(t, fileIn(dir), kitConfig()).Kind },
		PowerCuts: true,
	})
}
