package apitest_test

import (
	"testing"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/internal/servicetest"
)

// L102, L103, L104, L105, L106, L107, L108, L129, L140, L141, L204: the cases are in internal/servicetest, and every database runs them.
func TestServiceCalls(t *testing.T) {
	t.Parallel()
	servicetest.Run(t, servicetest.Store{Open: func(*testing.T) goferry.DB { return goferry.Memory() }, Virtual: true})
}
