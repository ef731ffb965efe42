package projected_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
)

var throttled = later{refused, 5 * time.Second}

// withFailingRows returns a store whose puts fail with the error that the map has for their row.
func withFailingRows(faults map[string]error) *store {
	s := newStore()
	s.on = func(op string, _ int) error { return faults[strings.TrimPrefix(op, "put ")] }
	return s
}

// L35: a call leaves out a row until its pause has passed, and sends all others.
func TestL35ACallLeavesOutAPausedRow(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		faults := map[string]error{"paused": throttled, "failed": refused}
		s := withFailingRows(faults)
		w := perRow(0)
		call := func(inputs ...string) []outcome { return assert.Value(w.Provide(s).Call(t.Context(), "k", inputs)) }

		call("paused", "failed")
		delete(faults, "paused")
		pass(throttled.after - time.Nanosecond)

		outcomes := call("paused", "new")
		assert.Equal(t, outcomes[0].Status, projected.Committed)
		assert.ErrorIs(t, outcomes[0].Err, throttled)
		assert.Equal(t, outcomes[1].Status, projected.Projected)
		assert.Equal(t, s.counts["put paused"], 1)
		assert.Equal(t, s.counts["put failed"], 2)

		// The paused row alone keeps the record pending.
		delete(faults, "failed")
		call("failed")
		assert.Equal(t, s.counts["clear"], 0)

		pass(time.Nanosecond)
		assert.Equal(t, call("paused")[0].Status, projected.Projected)
		assert.EqualSlices(t, s.rows["k"], []string{"new", "failed", "paused"})
		assert.Equal(t, s.records["k"].pending(), false)
	})
}

func TestEachThrottledRowOfABusyKeyIsSentOnce(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		faults := map[string]error{}
		s := withFailingRows(faults)
		p := projected.New(commit(0), record.pending,
			projected.RowsChunked(3, rowOf, (*store).Missing, (*store).Put, (*store).Clear)).Provide(s)

		for n := range 50 {
			faults[fmt.Sprint(n)] = throttled
			assert.Value(p.Call(t.Context(), "k", []string{fmt.Sprint(n)}))
		}
		for row := range faults {
			assert.Equal(t, s.counts["put "+row], 1)
		}
	})
}

func TestResumeAndSweepersSendPausedRows(t *testing.T) {
	t.Parallel()
	tests := map[string]func(*testing.T, write, *store){
		"Resume": func(t *testing.T, w write, s *store) { assert.Value(w.Provide(s).Resume(t.Context(), "k")) },
		"a sweeper": func(t *testing.T, w write, s *store) {
			stop := sweep(t, projected.NewSweeper(w, s, (*store).PendingKeys))
			synctest.Wait()
			stop()
		},
	}
	for name, send := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			faults := map[string]error{"a": throttled}
			s := withFailingRows(faults)
			w := perRow(0)
			call := func() { assert.Value(w.Provide(s).Call(t.Context(), "k", []string{"a"})) }

			call()
			pass(4 * time.Second)
			send(t, w, s)
			assert.Equal(t, s.counts["put a"], 2)

			// The latest reply counts, whether it asks for a new pause or for none.
			pass(4 * time.Second)
			call()
			assert.Equal(t, s.counts["put a"], 2)

			faults["a"] = refused
			send(t, w, s)
			call()
			assert.Equal(t, s.counts["put a"], 4)
		})
	}
}

func TestAPauseAppliesToOneKeyOfOneStore(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		faults := map[string]error{"a": throttled}
		s := withFailingRows(faults)
		w := perRow(0)
		status := func(s *store, key string) projected.Status {
			return assert.Value(w.Provide(s).Call(t.Context(), key, []string{"a"}))[0].Status
		}

		status(s, "k")
		clear(faults)
		assert.Equal(t, status(s, "other"), projected.Projected)
		assert.Equal(t, status(newStore(), "k"), projected.Projected)
		assert.Equal(t, status(s, "k"), projected.Committed)
	})
}
