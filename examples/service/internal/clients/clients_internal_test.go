package clients

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

func TestRetryAfterIsSecondsOrADate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		date := time.Now().Add(3 * time.Second).UTC().Format(http.TimeFormat)

		for value, want := range map[string]time.Duration{"": 0, "1": time.Second, date: 3 * time.Second} {
			if got := retryAfter(http.Header{"Retry-After": {value}}); got != want {
				t.Errorf("%q: got %v, want %v", value, got, want)
			}
		}
	})
}

func TestRetryAfterGoesByTheServersClock(t *testing.T) {
	t.Parallel()
	for _, skew := range []time.Duration{-time.Hour, 0, time.Hour} {
		now := time.Now().Add(skew).UTC()
		header := http.Header{"Date": {now.Format(http.TimeFormat)}, "Retry-After": {now.Add(3 * time.Second).Format(http.TimeFormat)}}

		if got := retryAfter(header); got != 3*time.Second {
			t.Errorf("the server is %v ahead: got %v, want 3s", skew, got)
		}
	}
}
