package rowpause

import (
	"fmt"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/reused"
)

type pauseError time.Duration

func (pauseError) Error() string               { return "come back later" }
func (e pauseError) RetryAfter() time.Duration { return time.Duration(e) }

func throttle[R any](m *Memory[R, string, int], env R, key string, id int, d time.Duration) {
	m.Sent(env, key, []int{id}, map[int]error{id: pauseError(d)})
}

func TestTheMemoryIsBoundedAndExpires(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var m Memory[string, string, int]
		for n := range MaxRows + 10 {
			throttle(&m, "store", fmt.Sprint(n), 1, time.Minute)
		}
		assert.Equal(t, len(m.rows), MaxRows)
		assert.Equal(t, len(m.keys), MaxRows)

		// A full memory still renews the pauses that it has.
		throttle(&m, "store", "0", 1, time.Hour)
		time.Sleep(time.Minute)
		assert.Equal(t, m.Has("another key"), false)
		assert.Equal(t, len(m.rows), 1)
		assert.Equal(t, len(m.keys), 1)

		time.Sleep(time.Hour)
		assert.Equal(t, m.Has("0"), false)
		assert.Equal(t, m.inUse.Load(), false)
	})
}

// It is not parallel, because it counts allocations.
func TestAHealthyKeyAllocatesNothing(t *testing.T) {
	type store struct{ names []string }
	var m Memory[store, string, int]
	env, ids := store{[]string{"a"}}, []int{1, 2}
	healthyCall := func() {
		paused := m.Paused(env, t.Context(), "healthy", ids)
		m.Sent(env, "healthy", ids, nil)
		Join(nil, paused)
	}

	assert.Equal(t, testing.AllocsPerRun(100, healthyCall), 0)
	throttle(&m, env, "throttled", 1, time.Hour)
	assert.Equal(t, testing.AllocsPerRun(100, healthyCall), 0)
}

func TestStoresThatAreNotComparableAreToldApart(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		type store struct {
			isFake bool // Padding follows it.
			name   func() string
		}
		named := func(name string) store { return store{true, func() string { return name }} }
		first, second := named("first"), named("second")

		var m Memory[store, string, int]
		throttle(&m, first, "k", 1, time.Minute)
		assert.Equal(t, len(m.Paused(first, t.Context(), "k", []int{1})), 1)
		assert.Equal(t, len(m.Paused(second, t.Context(), "k", []int{1})), 0)
	})
}

func TestAPauseSurvivesTheReuseOfItsStrings(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var m Memory[int, string, string]
		var request reused.Request
		id := request.String("first")
		m.Sent(0, request.String("ann"), []string{id}, map[string]error{id: pauseError(time.Minute)})
		request.End()

		assert.Equal(t, len(m.Paused(0, t.Context(), "ann", []string{"first"})), 1)
	})
}
