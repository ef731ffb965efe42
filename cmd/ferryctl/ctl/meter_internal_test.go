package ctl

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/internal/assert"
)

// It is not parallel, because it replaces os.Stderr.
func TestAMeterWithoutATerminalPrintsALineNowAndThen(t *testing.T) {
	log := assert.Value(os.Create(filepath.Join(t.TempDir(), "stderr")))
	defer log.Close()

	stderr := os.Stderr
	os.Stderr = log
	defer func() { os.Stderr = stderr }()

	synctest.Test(t, func(*testing.T) {
		bounded, open := newMeter("copied"), newOpenMeter("saved")
		bounded.grow(3)

		for range 3 {
			time.Sleep(6 * time.Second)
			bounded.step()
			open.step()
		}
	})
	assert.Equal(t, string(assert.Value(os.ReadFile(log.Name()))), "copied 2 of 3\nsaved 2\n")
}
