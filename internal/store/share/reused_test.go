package share_test

import (
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/share"
	"github.com/goferry/goferry/internal/testenv/reused"
)

func TestAGateKeepsCopiesOfKeys(t *testing.T) {
	t.Parallel()
	gate := share.NewGate(1)
	var request reused.Request

	gate.Suspect(share.Key{Key: request.String("ann")}, 0)
	request.End()

	for range 2 { // Each lookup renews the suspect.
		assert.Equal(t, gate.Suspects(share.Key{Key: request.String("ann")}), true)
		request.End()
	}
}
