package apitest_test

import (
	"testing"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/internal/suites/servicetest"
)

// Laws StartTime, OrderedBulkInput, SharedDeliveries, ExpectedOffset, InheritedMetadata, Deletion, DeletionLosesNoWork,
// IncompleteViews, Lookup, PagesOfKeys and SlowClocks: the cases are in internal/suites/servicetest, and every database runs
// them.
func TestServiceCalls(t *testing.T) {
	t.Parallel()
	servicetest.Run(t, servicetest.Store{Open: func(*testing.T) goferry.DB { return goferry.Memory() }, Virtual: true})
}
