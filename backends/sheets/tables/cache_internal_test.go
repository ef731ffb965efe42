package tables

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends/sheets"
)

// readAfterWrite starts a read of one second, reports a write during it, and reads again after pause.
func readAfterWrite(t *testing.T, pause time.Duration) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var reads int64
		c := &cache{ttl: time.Minute, turn: make(chan struct{}, 1), fetch: func(context.Context, []string) (sheets.Snapshot, error) {
			reads++
			time.Sleep(time.Second)
			return sheets.Snapshot{Settled: reads}, nil
		}}
		var first sync.WaitGroup
		defer first.Wait()
		first.Go(func() { _, _ = c.read(t.Context(), "a") })
		time.Sleep(time.Second / 2)
		c.forget()
		time.Sleep(pause)
		if got, err := c.read(t.Context(), "a"); err != nil || got.Settled != 2 {
			t.Errorf("got %+v, %v, want the result of a second read", got, err)
		}
	})
}

// What a read returns that began before a write may be old. So it is not kept.
func TestConfirmedReads_RunningReadsAreNotCached(t *testing.T) { readAfterWrite(t, time.Second) }

// For the same reason a caller that comes after the write does not get its result.
func TestConfirmedReads_RunningReadsAreNotJoined(t *testing.T) { readAfterWrite(t, 0) }
