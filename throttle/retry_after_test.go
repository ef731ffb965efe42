package throttle_test

import (
	"math"
	"net/http"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
)

func TestTheExampleReadsEveryFormOfRetryAfter(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		dateIn := func(d time.Duration) string { return time.Now().Add(d).UTC().Format(http.TimeFormat) }
		tests := map[string]time.Duration{
			"":                      0,
			"soon":                  0,
			"-1":                    0,
			"3":                     3 * time.Second,
			"9999999999":            math.MaxUint32 * time.Second,
			dateIn(3 * time.Second): 3 * time.Second,
			dateIn(-time.Hour):      0,
		}
		for value, want := range tests {
			if got := retryAfter(http.Header{"Retry-After": {value}}); got != want {
				t.Errorf("%q: got %v, want %v", value, got, want)
			}
		}
	})
}
