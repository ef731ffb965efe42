package projected

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/internal/assert"
)

// sweepOf returns a sweep that is not running, and whose latest listing has yielded none of keys.
func sweepOf(t *testing.T, keys map[string]*keyEntry) *sweep[string, string] {
	r := (&Sweeper[string, string]{Isolate: true}).newSweep(t.Context())
	r.keys = keys
	r.rounds = 1
	return r
}

func TestAListingDropsTheQueuedKeysThatItOmitsUnlessTheyAskedForAVisit(t *testing.T) {
	t.Parallel()
	r := sweepOf(t, map[string]*keyEntry{
		"finished": {state: keyQueued},
		"woken":    {state: keyQueued, woken: true},
		"backlog":  {state: keyQueued, hasMore: true},
	})
	q := &r.queues[listedQueue]
	q.waiting = []string{"finished", "woken"}
	q.continued = []string{"backlog"}

	r.forgetKeysLocked(true)

	assert.Equal(t, len(r.keys), 2)
	assert.EqualSlices(t, q.waiting, []string{"woken"})
	assert.EqualSlices(t, q.continued, []string{"backlog"})
}

func TestAKeyAddsToTheBackoffOfTheViewFromItsFirstFailure(t *testing.T) {
	t.Parallel()
	r := sweepOf(t, map[string]*keyEntry{
		"never": {state: keyQueued},
		"once":  {state: keyQueued, failures: 1},
		"twice": {state: keyQueued, failures: 2},
	})

	r.forgetKeysLocked(false)

	assert.Equal(t, r.failingKeys, 2)
}

// Otherwise every key that joins a full queue would add a timer, and each of them would renew itself.
func TestAQueueHasOneTimer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := sweepOf(t, nil)

		r.fillSlotsLaterLocked(listedQueue, time.Second)
		first := r.queues[listedQueue].fillTimer
		r.fillSlotsLaterLocked(listedQueue, time.Second)

		assert.Equal(t, r.queues[listedQueue].fillTimer, first)
		assert.Equal(t, first.Stop(), true)
	})
}
