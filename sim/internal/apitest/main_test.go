package apitest_test

import (
	"fmt"
	"os"
	"runtime/debug"
	"testing"

	"go.uber.org/goleak"
)

// beChild runs this process as the child of a test, if a test has started it as one. It reports
// whether that was so. A file whose tests start children replaces it.
var beChild = func() (isChild bool, err error) { return false, nil }

func TestMain(m *testing.M) {
	if isChild, err := beChild(); isChild {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	debug.SetGCPercent(400) // Histories allocate much, and little of it lives long.
	goleak.VerifyTestMain(m)
}
