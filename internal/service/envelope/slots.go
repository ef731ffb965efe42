package envelope

import (
	"context"
	"crypto/sha256"
	"fmt"
	"iter"
	"strconv"
	"strings"
	"time"

	"github.com/goferry/goferry/backends"
)

// TimersView is the name of the checkpoint that tracks the delivery of a [Slot].
const TimersView = "goferry:timers"

// TimersOf returns the namespace with the slots of service. The hash keeps it apart from the names
// that users choose, and from that of another service whose name starts the same.
func TimersOf(service string) string {
	sum := sha256.Sum256([]byte(service))
	return fmt.Sprintf("%.48s.timers.%x", service, sum[:4])
}

// Slot is the key of a log of timers. The timers of level 0 are due when the slot opens, and those of
// a higher level then move to a lower one.
type Slot struct {
	Opens time.Time
	Level int
}

// TopLevel is the level that reaches the year 9999.
const TopLevel = 6

// Key returns s as it is stored.
func (s Slot) Key() string { return s.Opens.UTC().Format(time.RFC3339) + "/" + strconv.Itoa(s.Level) }

// IsOpen reports whether s is due for delivery, by the clock of this process.
func (s Slot) IsOpen() bool { return !time.Now().Before(s.Opens) }

// SlotOf is the inverse of [Slot.Key]. Any other key is an open slot, so that it is reported as late.
func SlotOf(key string) (s Slot) {
	opens, level, _ := strings.Cut(key, "/")
	s.Opens, _ = time.Parse(time.RFC3339, opens)
	s.Level, _ = strconv.Atoi(level)
	return s
}

// OpenSlots omits the slots that are still waiting from keys.
func OpenSlots(keys iter.Seq2[string, error]) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		for key, err := range keys {
			if (err != nil || SlotOf(key).IsOpen()) && !yield(key, err) {
				return
			}
		}
	}
}

// countedSlots bounds the slots that [TimerLag] reads to count their entries.
const countedSlots = 64

// TimerLag returns the lag of the slots that are open. The store's own would include those that wait.
func TimerLag(slots Store, ctx context.Context) (lag backends.Lag, _ error) {
	for key, err := range OpenSlots(slots.Behind(ctx, TimersView)) {
		var log Log
		if err == nil && lag.Pending < countedSlots {
			log, err = slots.Read(ctx, key)
		}
		if err != nil {
			return backends.Lag{}, err
		}
		mark, _ := log.Mark(TimersView)
		lag.Pending, lag.Entries = lag.Pending+1, lag.Entries+log.Len-mark.Shown
		lag.Age = max(lag.Age, time.Since(SlotOf(key).Opens))
	}
	return lag, nil
}
