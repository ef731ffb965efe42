package main

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/internal/assert"
)

func TestATenthOfTheReadCalls(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const pages = 10_000
		s := newStore()

		assert.Must(t, visitAll(t.Context(), s, pages, "ann"))

		t.Logf("%d read calls", s.readCalls)
		if s.readCalls > pages/10 {
			t.Errorf("read calls: got %d, want at most %d", s.readCalls, pages/10)
		}
		assert.Equal(t, len(s.records), pages)
	})
}

func TestThrottledReadsAreRetried(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const pages = 300
		s := newStore()
		assert.Must(t, visitAll(t.Context(), s, pages, "ann"))

		s.window, s.used = time.Now(), readQuota
		assert.Must(t, visitAll(t.Context(), s, pages, "bob"))

		for page := range pages {
			assert.EqualSlices(t, s.records[page].guests, []string{"ann", "bob"})
		}
	})
}
