package outboxtest

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

// serial is the execution that applies the accepted inputs of a [refsHistory] one at a time.
type serial struct {
	states []chain // By the number of rows so far.
	rows   map[string]Receipt
}

// rowAt returns the row that id had when the chain had this length.
func (s serial) rowAt(length int, id string) (Receipt, bool) {
	row, found := s.rows[id]
	if !found || row.After.Entries > length {
		return Receipt{}, false
	}
	return row, true
}

// stepAt decides input on the chain of this length.
func (s serial) stepAt(length int, input link) (chain, Receipt, error) {
	return extend(s.states[length].clone(), input, func(id string) (Receipt, bool) { return s.rowAt(length, id) })
}

// check compares every answer, the rows and the state with the serial execution. No process may be running.
func (h *refsHistory) check() {
	s := h.replay()
	h.checkAnswers(s)
	h.checkOrder()

	write := h.pipeline(outbox.Config{})
	assert.Value(write.Provide(h.table).Resume(h.t.Context(), h.key))

	record := assert.Value(write.Fold.Read(h.table, h.t.Context(), h.key))
	assert.DeepEqual(h.t, record.State, s.states[len(s.states)-1])
	assert.Equal(h.t, record.Pending(), false)

	ids := slices.Collect(maps.Keys(h.oldRows))
	for _, answer := range h.answers {
		ids = append(ids, answer.input.ID)
	}
	assert.DeepEqual(h.t, h.findRows(ids), s.rows)
}

// replay applies the accepted inputs in the order that their rows claim.
func (h *refsHistory) replay() serial {
	s := serial{states: []chain{h.start}, rows: maps.Clone(h.oldRows)}
	byPosition := func(a, b refsAnswer) int { return cmp.Compare(a.result.Row.After.Entries, b.result.Row.After.Entries) }

	for length, answer := range slices.SortedFunc(maps.Values(h.accepted), byPosition) {
		state, row, rejection := s.stepAt(length, answer.input)
		if rejection != nil || row != answer.result.Row {
			h.t.Fatalf("%s: got the row %v, want %v and the rejection %v", answer.input.ID, answer.result.Row, row, rejection)
		}

		s.states = append(s.states, state)
		s.rows[answer.input.ID] = row
	}
	return s
}

func (h *refsHistory) checkAnswers(s serial) {
	isNew := map[string]bool{}

	for _, answer := range h.answers {
		id, result := answer.input.ID, answer.result
		if result.Rejection != nil {
			h.checkRejection(s, answer)
			continue
		}

		assert.Equal(h.t, result.Row, s.rows[id])
		if !result.Duplicate && (isNew[id] || result.Row.After.Entries <= answer.notBefore) {
			h.t.Errorf("%s: a duplicate was answered as new", id)
		}
		isNew[id] = isNew[id] || !result.Duplicate
	}
}

func (h *refsHistory) checkRejection(s serial, answer refsAnswer) {
	id, got := answer.input.ID, answer.result.Rejection

	length, known := answer.rejectedAt()
	if !known && answer.inOrder && strings.Contains(got.Error(), "earlier") {
		return // The record has kept only the fact.
	}
	if !known || length >= len(s.states) {
		h.t.Fatalf("%s: got the rejection %q, of a state that never was", id, got)
	}

	_, _, want := s.stepAt(length, answer.input)
	_, wasAccepted := s.rowAt(length, id)
	isStale := length < answer.notBefore && !answer.inOrder // SubmitInOrder repeats old rejections.

	if want == nil || want.Error() != got.Error() || wasAccepted || isStale {
		h.t.Errorf("%s: got the rejection %q, want %v (accepted before: %t, stale: %t)", id, got, want, wasAccepted, isStale)
	}
}

// rejectedAt returns the length of the chain that has rejected the input.
func (a refsAnswer) rejectedAt() (length int, known bool) {
	_, err := fmt.Sscanf(a.result.Rejection.Error(), linkRejection, &length, new(int))
	return length, err == nil
}

// checkOrder checks that SubmitInOrder has decided its inputs in their order. It leaves out those that were also submitted
// at another time.
func (h *refsHistory) checkOrder() {
	submissions := map[string]int{}
	for _, answer := range h.answers {
		submissions[answer.input.ID]++
	}

	reached := 0 // The length of the chain after the submission's last input.
	for _, answer := range h.answers {
		if !answer.follows {
			reached = 0
		}
		if !answer.inOrder || submissions[answer.input.ID] > 1 {
			continue
		}

		after := answer.result.Row.After.Entries
		before, known := after-1, true
		if answer.result.Rejection != nil {
			before, known = answer.rejectedAt()
			after = before
		}

		if known && before < reached {
			h.t.Errorf("%s was decided at %d, ahead of an earlier input at %d", answer.input.ID, before, reached)
		}
		reached = max(reached, after)
	}
}
