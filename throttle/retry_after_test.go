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

func TestTheExampleReadsADateByTheServersClock(t *testing.T) {
	t.Parallel()
	for _, skew := range []time.Duration{-time.Hour, 0, time.Hour} {
		now := time.Now().Add(skew).UTC()
		header := http.Header{"Date": {now.Format(http.TimeFormat)}, "Retry-After": {now.Add(3 * time.Second).Format(http.TimeFormat)}}

		if got := retryAfter(header); got != 3*time.Second {
			t.Errorf("the server is %v ahead: got %v, want 3s", skew, got)
		}
	}
}
