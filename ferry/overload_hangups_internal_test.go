package ferry

import (
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
)

func TestHangUpsAreEvidenceOnlyIfMoreThanAThirdOfTheCallersHangUp(t *testing.T) {
	t.Parallel()
	for dispatchesPerHangUp, want := range map[int]bool{1: true, 2: false} {
		var h hangUps
		for range 100 {
			h.recordHangUp(time.Second)
			for range dispatchesPerHangUp {
				h.recordDispatch()
			}
		}

		assert.Equal(t, h.evidence >= enoughEvidence, want)
	}
}

// A call takes a second. A caller that leaves during its call counts only if it has spent most of its time in the queue.
func TestWhichHangUpsAreRecorded(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		state        state
		waited, want time.Duration
	}{
		"queued":                       {queued, time.Second, time.Second},
		"in flight":                    {inFlight, 4 * time.Second, 0},
		"in flight after a long queue": {inFlight, 5 * time.Second, 5 * time.Second},
		"blocked":                      {blocked, 5 * time.Second, 0},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			q := dispatchQueue[int, int, int]{callTime: time.Second}
			q.pushBack(&node[*lane[int, int, int]]{})

			q.noteHangUp(&waiter[int, int, int]{state: tt.state}, tt.waited)

			assert.Equal(t, q.hangUps.expectedWait, tt.want)
		})
	}
}
