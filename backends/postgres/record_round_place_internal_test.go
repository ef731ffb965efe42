package postgres

import (
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/reused"
)

func TestAPlaceKeepsCopiesOfItsKeyAndIDs(t *testing.T) {
	t.Parallel()
	var request reused.Request
	read := recordRead{storeKey: storeKey{"test", request.String("ann")}, ids: []string{request.String("first")}}

	p := engine{}.newPlace(nil, read)
	request.End()

	assert.Equal(t, p.read.key, "ann")
	assert.EqualSlices(t, p.read.ids, []string{"first"})
}
