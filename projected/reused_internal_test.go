package projected

import (
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/reused"
)

// joinAndLeave has three callers of one key join a queue. Two of them leave, and their requests are overwritten. It
// returns the function with which the third leaves.
func joinAndLeave(join func(storeKey[string]) (leave func())) (leave func()) {
	var first, last reused.Request
	leaveFirst := join(storeKey[string]{key: first.String("ann")})
	leave = join(storeKey[string]{key: "ann"})
	leaveLast := join(storeKey[string]{key: last.String("ann")})

	leaveFirst()
	first.End()
	leaveLast()
	last.End()
	return leave
}

func TestAwaitersOutliveTheKeysOfOthers(t *testing.T) {
	t.Parallel()
	a := newAwaiters[string]()
	leave := joinAndLeave(func(key storeKey[string]) func() {
		_, unsubscribe := a.subscribe(key)
		return unsubscribe
	})

	assert.Equal(t, len(a.signals[storeKey[string]{key: "ann"}]), 1)
	leave()
	assert.Equal(t, len(a.signals), 0)
}

func TestTicketsOutliveTheKeysOfOthers(t *testing.T) {
	t.Parallel()
	all := newTickets[string]()
	leave := joinAndLeave(func(key storeKey[string]) func() {
		_, release := all.take(t.Context(), key, nil)
		return release
	})

	assert.Equal(t, len(all.queues[storeKey[string]{key: "ann"}]), 1)
	leave()
	assert.Equal(t, len(all.queues), 0)
}
