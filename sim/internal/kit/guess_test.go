package kit_test

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/sim/internal/kit"
)

func (s *store) currentAndFormer(key string) (current, former record) {
	s.locked(func() { current, former = s.cell(key).record, s.cell(key).former })
	return current, former
}

// The conflicts of this store are no failure.Conflict, so a wrong guess uses up a retry.
func TestWrongGuessesPassIfWriteRefusesThem(t *testing.T) {
	t.Parallel()
	var guesses atomic.Int64
	oftenWrong := func(s *store, key string, _ []string) (record, bool) {
		current, former := s.currentAndFormer(key)
		return []record{current, former, {}}[guesses.Add(1)%3], true
	}

	for _, rows := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			rec := takeDown(t.Context(), rules{guess: oftenWrong, unsureConflict: rows}, rows, func(kt kit.T, has kit.Has) {
				kit.Test(kt, has, kit.Effort{Histories: 200, Virtual: true})
			})
			assert.EqualSlices(t, rec.laws(), nil)
		})
	}
	assert.Equal(t, guesses.Load() > 0, true)
}

func TestTheSimulationFindsGuessesThatWriteAccepts(t *testing.T) {
	t.Parallel()
	hidesDuplicates := func(s *store, key string, inputs []string) (record, bool) {
		current, _ := s.currentAndFormer(key)
		current.Log = slices.DeleteFunc(slices.Clone(current.Log), func(id string) bool { return slices.Contains(inputs, id) })
		return current, true
	}
	losesAnEntry := func(s *store, key string, inputs []string) (record, bool) {
		current, _ := s.currentAndFormer(key)
		if len(current.Log) == 0 || slices.Contains(inputs, current.Log[0]) {
			return current, false
		}
		current.Log = current.Log[1:]
		return current, current.Shown == 0
	}

	for law, r := range map[kit.Law]rules{kit.Once: {guess: hidesDuplicates}, kit.Grows: {guess: losesAnEntry}} {
		rec := takeDown(t.Context(), r, false, func(kt kit.T, _ kit.Has) {
			kit.Simulate(kt, kit.Effort{Histories: 200, Virtual: true})
		})
		assert.EqualSlices(t, rec.laws(), []string{law.Name})
	}
}

func TestPlayBeginsEachCallWithARead(t *testing.T) {
	t.Parallel()
	isNew := func(*store, string, []string) (record, bool) { return record{}, true }
	opened := takeDown(t.Context(), rules{guess: isNew}, false, func(kit.T, kit.Has) {}).open()

	history, _ := kit.Play(t.Context(), opened, kit.Cast{Writers: [][][]int{{{0}}}}, func([]string) int { return 0 })
	assert.Equal(t, history.Steps[0].Name(), "w1 read")
}
