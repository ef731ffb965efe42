package tables

import (
	"context"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/reused"
)

// A snapshot that claimed to cover another key would prove that its row does not exist.
func TestTheCacheKeepsCopiesOfKeys(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		fetch := func(context.Context, []string) (sheets.Snapshot, error) { return sheets.Snapshot{}, nil }
		c := &cache{ttl: time.Minute, turn: make(chan struct{}, 1), fetch: fetch}

		var request reused.Request
		seen := assert.Value(c.read(t.Context(), request.String("ann")))
		request.End()

		assert.EqualSlices(t, seen.keys, []string{"ann"})
	})
}
