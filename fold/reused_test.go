package fold_test

import (
	"testing"

	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/reused"
)

func TestRecentKeepsCopiesOfIDs(t *testing.T) {
	t.Parallel()
	type requestID string

	var recent fold.Recent[requestID, int]
	for _, id := range []string{"first", "second", "third"} {
		var request reused.Request
		recent = recent.Add(requestID(request.String(id)), 0, 2)
		request.End()
	}

	assert.EqualSlices(t, recent.IDs(), []requestID{"second", "third"})
}
