package expiry_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox/internal/expiry"
)

var errTimeout = errors.New("timeout")

func onEachSort(t *testing.T, test func(t *testing.T, as func(*store) durable.Engine)) {
	t.Parallel()
	for name, as := range sorts {
		assert.RunInBubble(t, name, func(t *testing.T) { test(t, as) })
	}
}

func TestAKeyThatTimesOutHoldsUpNoOther(t *testing.T) {
	onEachSort(t, func(t *testing.T, as func(*store) durable.Engine) {
		for _, failing := range []string{"rows", "remove", "record", "commit"} {
			s := newStore(35, 2, 1)
			s.fault = func(method string, keys ...string) error {
				if method == failing && slices.Contains(keys, "0017") {
					return errTimeout
				}
				return nil
			}

			_, err := expiry.Run(t.Context(), as(s), allOld)
			assert.ErrorIs(t, err, errTimeout)
			assert.ErrorContains(t, err, "0017")
			assert.EqualSlices(t, s.unfinished(), []string{"0017"})

			s.heal()
			assert.Value(expiry.Run(t.Context(), as(s), allOld))
			assert.Equal(t, len(s.unfinished()), 0)
		}
	})
}

func TestABrokenConnectionCostsAtMostOneKey(t *testing.T) {
	onEachSort(t, func(t *testing.T, as func(*store) durable.Engine) {
		for nth, broken := 1, true; broken; nth++ {
			s := newStore(22, 2, 1)
			s.fault = func(string, ...string) error {
				if s.requests == nth {
					return errTimeout
				}
				return nil
			}

			_, err := expiry.Run(t.Context(), as(s), allOld)
			if left := s.unfinished(); len(left) > 1 || len(left) == 1 && err == nil {
				t.Errorf("request %d: %v are left, with the error %v", nth, left, err)
			}
			broken = s.requests >= nth
		}
	})
}

func TestAStoreThatIsDownEndsTheRunSoon(t *testing.T) {
	onEachSort(t, func(t *testing.T, as func(*store) durable.Engine) {
		for failing, most := range map[string]int{"list": 2, "rows": 6, "remove": 5} {
			s := newStore(200, 1, 1)

			failures := 0
			s.fault = func(method string, _ ...string) error {
				if method != failing {
					return nil
				}
				failures++
				return errTimeout
			}

			assert.ErrorIs(t, assert.Err(expiry.Run(t.Context(), as(s), allOld)), errTimeout)
			if failures > most {
				t.Errorf("%s has failed %d times, want at most %d", failing, failures, most)
			}
		}
	})
}

func TestOnlyFiveFailuresInARowEndTheRun(t *testing.T) {
	t.Parallel()

	for inARow, want := range map[int]int{4: 6, 5: 0} {
		s := newStore(30, 1, 1)

		reads := 0
		s.fault = func(method string, _ ...string) error {
			if method != "rows" {
				return nil
			}
			reads++
			if reads%(inARow+1) == 0 {
				return nil
			}
			return errTimeout
		}

		removed, _ := expiry.Run(t.Context(), unindexed{s}, allOld)
		assert.Equal(t, removed, want)
	}
}

// Each removal is committed locally, and times out. One that finds nothing to do succeeds.
func TestAnAbsentStandbyEndsTheRunSoon(t *testing.T) {
	t.Parallel()

	s := newStore(200, 1, 1)
	s.fault = func(method string, keys ...string) error {
		if method != "remove" || len(s.rows[keys[0]]) == 0 {
			return nil
		}
		for _, key := range keys {
			delete(s.rows, key)
		}
		return errTimeout
	}

	removed, err := expiry.Run(t.Context(), s, allOld)
	assert.Equal(t, removed, 0)
	assert.ErrorIs(t, err, errTimeout)
	assert.Equal(t, len(s.rows), 200-5*s.pageLen)
}

func TestRowsExpireWhileNoRecordCanBeWritten(t *testing.T) {
	onEachSort(t, func(t *testing.T, as func(*store) durable.Engine) {
		s := newStore(200, 1, 1)

		commits := 0
		s.fault = func(method string, _ ...string) error {
			if method != "commit" {
				return nil
			}
			commits++
			return errTimeout
		}

		removed, err := expiry.Run(t.Context(), as(s), allOld)
		assert.Equal(t, removed, 200)
		assert.ErrorIs(t, err, errTimeout)
		assert.Equal(t, commits <= s.pageLen+4, true)
	})
}

func TestAFailedRemovalLeavesNoGap(t *testing.T) {
	onEachSort(t, func(t *testing.T, as func(*store) durable.Engine) {
		s := newStore(1, 600, 1)
		s.fault = func(method string, _ ...string) error {
			if method != "remove" {
				return nil
			}
			s.heal()
			return errTimeout
		}

		assert.ErrorIs(t, assert.Err(expiry.Run(t.Context(), as(s), allOld)), errTimeout)
		assert.Equal(t, len(s.rows["0000"]), 600)
	})
}

func TestARewriteYieldsToAWriterOrADeletion(t *testing.T) {
	onEachSort(t, func(t *testing.T, as func(*store) durable.Engine) {
		for _, newer := range []durable.StoredRecord{{}, {Fence: 2, Behind: true, Body: []byte("newer")}} {
			s := newStore(1, 1, 1)
			s.fault = func(method string, keys ...string) error {
				if method == "commit" {
					s.records[keys[0]] = newer
				}
				return nil
			}

			assert.Value(expiry.Run(t.Context(), as(s), allOld))
			assert.DeepEqual(t, s.records["0000"], newer)
		}
	})
}
