package fair_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/fair"
)

// startAll starts operations early until none is admitted. The last one has borrowed a slot.
func startAll(slots *fair.Slots) (started []*fair.Slot) {
	for {
		slot, _ := slots.StartEarly()
		if slot == nil {
			return started
		}
		started = append(started, slot)
	}
}

func isGranted(granted <-chan struct{}) bool {
	select {
	case <-granted:
		return true
	default:
		return false
	}
}

// A slot is not spent on a preparation while a prepared operation waits.
func TestBacklogsAreNoSlower_APreparedOperationReclaimsABorrowedSlot(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		slots := &fair.Slots{Limit: 1, MaxSlow: 8, MinPatience: time.Second}
		started := startAll(slots)
		first, borrower := started[0], started[len(started)-1]

		firstGranted := slots.Request(first)
		slots.Grant()
		assert.Equal(t, isGranted(firstGranted), true)

		borrowerGranted := slots.Request(borrower)
		slots.Grant()
		assert.Equal(t, isGranted(borrowerGranted), false)

		slots.Release(first, true)
		slots.Grant()
		assert.Equal(t, isGranted(borrowerGranted), true)
	})
}

func TestPreparationsThatHangDoNotStopOthers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		slots := &fair.Slots{Limit: 1, MaxSlow: 8, MinPatience: time.Second}
		startAll(slots)
		time.Sleep(time.Second)

		healthy, _ := slots.StartEarly()
		if healthy == nil {
			t.Fatal("no operation starts beside those that hang")
		}
		granted := slots.Request(healthy)
		slots.Grant()
		assert.Equal(t, isGranted(granted), true)
	})
}
