package sweeplog

import (
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
)

func TestKeysThatAreNoLongerVisitedAreForgotten(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var lasting Lasting[int, string]
		for key := range 24 * 60 {
			lasting.Fail(key, map[string]error{"a": nil})
			time.Sleep(time.Minute)
		}
		assert.Equal(t, len(lasting.keys), 2*60)
	})
}
