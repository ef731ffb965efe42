package servicesim

import (
	"hash/crc32"
	"math/rand/v2"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/internal/base/callctx"
)

// origin is when every history begins. It is after any real date that a definition may pass to Since.
var origin = time.Date(2100, 1, 1, 1, 0, 0, 0, time.UTC)

// shifts are pauses and, if negative, how far the clocks are behind. Retention allows for half an hour.
var shifts = []time.Duration{25 * time.Hour, -2 * time.Second, -20 * time.Minute, 90 * time.Minute, -2 * time.Second, 32 * 24 * time.Hour}

// ownBubbles has the IDs of the running bubbles of this package. Other tests keep their random jitter.
var ownBubbles sync.Map

func init() {
	callctx.Jitter = func() float64 {
		if _, own := ownBubbles.Load(bubbleID()); own {
			return drawNow("jitter")
		}
		return rand.Float64()
	}
}

// inBubble calls f in a new bubble whose clock shows now. Time cannot go back within one, so a history has several.
func inBubble(t *testing.T, now time.Time, f func()) {
	synctest.Test(t, func(*testing.T) {
		if id := bubbleID(); id != "" {
			ownBubbles.Store(id, true)
			defer ownBubbles.Delete(id)
		}
		time.Sleep(time.Until(now))
		f()
	})
}

// bubbleID is empty outside a bubble. Only a stack trace tells it, and schedules have no context to ask.
func bubbleID() string {
	trace := make([]byte, 96)
	_, id, _ := strings.Cut(string(trace[:runtime.Stack(trace, false)]), "synctest bubble ")
	return id[:max(strings.IndexAny(id, " ]"), 0)]
}

// drawNow returns a number in [0, 1) that depends only on name and the time. With a shared sequence,
// it would depend on which goroutine runs first.
func drawNow(name string) float64 {
	return rand.New(rand.NewPCG(uint64(crc32.ChecksumIEEE([]byte(name))), uint64(time.Now().UnixNano()))).Float64()
}

// stagger waits for some microseconds, so that goroutines which wake together do not race or share their faults.
func stagger(name string) { time.Sleep(time.Duration(drawNow(name) * float64(100*time.Microsecond))) }
