package stepcheck

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim/internal/kit"
	"github.com/goferry/goferry/sim/internal/snapshot"
)

// model applies the inputs of one history without a store, and checks each call of the step.
type model[S, I, Row any] struct {
	t         *testing.T
	step      func(outbox.Record[S, Row], I) (outbox.Record[S, Row], outbox.Result[Row], bool)
	invariant func(S, []Row) error
	inputs    []input[I]
	states    codec.Codec[S, []byte]
	rows      codec.Codec[[]Row, []byte]

	moves []*move // All that were examined.
}

type input[I any] struct {
	value I
	drawn snapshot.Value
	id    string
}

// node is a sequence of accepted inputs. Nodes form a tree, because writers race, and not every batch is committed.
// A node has only snapshots, which no step can change.
type node struct {
	entries []entry
	stored  snapshot.Value // The state, as a reader of the store gets it.
}

// entry is an accepted input.
type entry struct {
	input int
	id    string
	row   snapshot.Value
}

func (at *node) rowOf(id string) (row snapshot.Value, accepted bool) {
	for _, e := range at.entries {
		if e.id == id {
			return e.row, true
		}
	}
	return row, false
}

// move is the step's decision on one input at one node.
type move struct {
	from, to *node // They are the same after a rejection.
	input    int
	given    snapshot.Value // The state that the step got.
	result   decision
}

func (v *move) String() string {
	return fmt.Sprintf("given the state %v and %s, the step gave %v", v.given, nameOf(v.input), v.result)
}

// move returns what the step does with input n, which is no duplicate, or the law that it breaks.
func (m *model[S, I, Row]) move(from *node, n int) (*move, *kit.Violation) {
	for _, known := range m.moves {
		if known.from == from && known.input == n {
			return known, nil
		}
	}

	v := &move{from: from, to: from, input: n}
	m.moves = append(m.moves, v)

	// Each check relies on those before it.
	for _, check := range []func(*move) *kit.Violation{m.callStep, m.checkAtOtherTimes, m.checkOnStoredState, m.store} {
		if violation := check(v); violation != nil {
			return nil, violation
		}
	}
	return v, nil
}

// callStep sets the result of v, and checks that the step has changed nothing else.
func (m *model[S, I, Row]) callStep(v *move) *kit.Violation {
	l := m.replay(v.from)
	shared := *l
	rows := snapshot.Of(l.rows)
	v.given = snapshot.Of(l.state)
	v.result = m.decide(l, v.input)

	if v.result.panicked != nil {
		return broke(returns, "%v", v)
	}
	if now := snapshot.Of(shared.state); !now.Equal(v.given) {
		return broke(pure, "%v, and changed the given state to %v", v, now)
	}
	if now := snapshot.Of(shared.rows); !now.Equal(rows) {
		return broke(pure, "%v, and changed the earlier rows from %v to %v", v, rows, now)
	}
	if now := snapshot.Of(m.inputs[v.input].value); !now.Equal(m.inputs[v.input].drawn) {
		return broke(pure, "%v, and changed that input to %v", v, now)
	}
	return nil
}

// farFuture leads from the start of a bubble, a midnight in the year 2000, to another year, month, weekday and time of day.
const farFuture = (200*365+200)*24*time.Hour + 13*time.Hour + 31*time.Minute + 7*time.Second

// atOtherTimes calls f in the past and in the future, so that a deadline near today is seen from both sides.
func atOtherTimes(t *testing.T, f func()) {
	synctest.Test(t, func(*testing.T) {
		f()
		time.Sleep(farFuture)
		f()
	})
}

func (m *model[S, I, Row]) checkAtOtherTimes(v *move) (violation *kit.Violation) {
	atOtherTimes(m.t, func() { violation = cmp.Or(violation, m.checkRepeats(v)) })
	return violation
}

func (m *model[S, I, Row]) checkRepeats(v *move) *kit.Violation {
	if again := m.decide(m.replay(v.from), v.input); !again.equal(v.result) {
		return broke(alone, "%v. When the same inputs were applied at another time, it gave %v", v, again)
	}
	return nil
}

// checkSharedDefault repeats the first move of a history after the step has seen every input on a new key. If new keys
// share a default value that the step modifies, the result has changed.
func (m *model[S, I, Row]) checkSharedDefault() *kit.Violation {
	if len(m.moves) == 0 {
		return nil
	}

	for n := range m.inputs {
		_, _ = m.apply(&ledger[S, Row]{}, n) // Only its side effects matter.
	}
	return m.checkRepeats(m.moves[0])
}

// findRandomness repeats all moves often enough to see the order of a small map change. A step that only rarely
// differs can pass checkAtOtherTimes and then break another law, whose advice would mislead.
func (m *model[S, I, Row]) findRandomness() *kit.Violation {
	for _, v := range slices.Repeat(m.moves, 200) {
		if violation := m.checkRepeats(v); violation != nil {
			return violation
		}
	}
	return nil
}

// checkOnStoredState repeats v on a state that has passed through JSON. It compares the results and not the two
// states, because a state may have a cache that is left out on purpose.
func (m *model[S, I, Row]) checkOnStoredState(v *move) *kit.Violation {
	if len(v.from.entries) == 0 {
		return nil // The state of a new key is never stored.
	}

	state, err := readBack(m.states, m.replay(v.from).state)
	if err != nil {
		return broke(storable, "the state %v: %s", v.given, errorText(err))
	}
	if again := m.decide(&ledger[S, Row]{state: state}, v.input); !again.equal(v.result) {
		return broke(preserved, "%v. But the given state is read back as %v, and then the step gave %v", v, v.from.stored, again)
	}
	return nil
}

// store sets the node that an accepted input leads to, and checks its state and rows as a reader gets them.
func (m *model[S, I, Row]) store(v *move) *kit.Violation {
	if v.result.rejection != nil {
		return nil
	}

	added := entry{input: v.input, id: m.inputs[v.input].id, row: v.result.row}
	v.to = &node{entries: append(slices.Clip(v.from.entries), added)}
	l := m.replay(v.to)

	state, stateErr := readBack(m.states, l.state)
	rows, rowsErr := readBack(m.rows, l.rows)
	if err := cmp.Or(stateErr, rowsErr); err != nil {
		return broke(storable, "%v, and storing them failed with %s", v, errorText(err))
	}
	if before, after := snapshot.Of(l.rows), snapshot.Of(rows); !after.Equal(before) {
		return broke(preserved, "the rows %v are read back as %v", before, after)
	}
	v.to.stored = snapshot.Of(state)

	err := m.checkInvariant(state, rows)
	switch {
	case err == nil:
		return nil
	case !v.to.stored.Equal(v.result.state) && m.checkInvariant(l.state, l.rows) == nil:
		return broke(preserved, "the state %v is read back as %v, which breaks the invariant: %s", v.result.state, v.to.stored, errorText(err))
	}
	return broke(holds, "%s. After %v the state is %v, and the rows are %s",
		errorText(err), namesOf(v.to.entries), v.to.stored, snapshot.Text(l.rows))
}

func (m *model[S, I, Row]) checkInvariant(state S, rows []Row) (err error) {
	if m.invariant == nil {
		return nil
	}

	defer failure.Recover(&err)
	return m.invariant(state, rows)
}

func readBack[T any](c codec.Codec[T, []byte], v T) (back T, err error) {
	defer failure.Recover(&err)

	encoded, err := c.Encode(v)
	if err != nil {
		return back, err
	}
	return c.Decode(encoded)
}
