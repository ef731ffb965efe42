package main

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestATenthOfTheReadCalls(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const pages = 10_000
		s := newStore()

		must(t, visitAll(t.Context(), s, pages, "ann"))

		t.Logf("%d read calls", s.readCalls)
		if s.readCalls > pages/10 {
			t.Errorf("read calls: got %d, want at most %d", s.readCalls, pages/10)
		}
		wantEqual(t, len(s.records), pages)
	})
}

func TestThrottledReadsAreRetried(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const pages = 300
		s := newStore()
		must(t, visitAll(t.Context(), s, pages, "ann"))

		s.window, s.used = time.Now(), readQuota
		must(t, visitAll(t.Context(), s, pages, "bob"))

		for page := range pages {
			wantSlice(t, s.records[page].guests, []string{"ann", "bob"})
		}
	})
}
