package sim_test

import (
	"runtime/debug"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // Histories allocate much, and little of it lives long.
	goleak.VerifyTestMain(m)
}
