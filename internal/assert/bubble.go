package assert

import (
	"testing"
	"testing/synctest"
)

// InBubble marks t as parallel, and runs test in virtual time. A test that must not be parallel, or
// already is, calls [synctest.Test] itself.
func InBubble(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, test)
}

// RunInBubble runs test as a parallel subtest of t, in virtual time.
func RunInBubble(t *testing.T, name string, test func(t *testing.T)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { InBubble(t, test) })
}
