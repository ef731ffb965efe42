package sim

import (
	"errors"
	"iter"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/sim/internal/kit"
)

// StepKit tests a step of yours, which is the function that applies one input to a body. It also
// tests the codec, the rows and the view of that body. It needs no store. [ForStep] makes a
// StepKit. Fill in its fields, and call [StepKit.Test]. To test a store, use [Kit].
//
// The zero value is not usable. A StepKit may be used by one test at a time.
type StepKit[I any, ID comparable, B, O any] struct {
	// Input draws inputs. Draw from few IDs, so that some inputs have the same ID and different
	// contents, as when a client reuses an ID. The StepKit adds exact duplicates itself.
	Input *rapid.Generator[I]
	// Log returns the IDs of the entries in a body.
	Log func(body B) []ID

	// The fields below are optional. What they are for is not tested if they are not set.

	// Forgets reports whether next, which a step returned, may omit the previously applied entry
	// id. It is for steps that remove old entries. If it is nil, no entry may be removed. An entry
	// that is removed before its row is written never gets one; backends.StepForgetting avoids
	// that.
	Forgets func(next B, id ID) bool
	// SameOutput reports whether again, the output for a duplicate, is equivalent to first, the
	// original output. It is for steps that return "accepted" the first time and "duplicate" after
	// that. If it is nil, the two must be equal.
	SameOutput func(first, again O) bool
	// Codec is the codec that stores the bodies. The stores of the durable package use [codec.JSON]
	// unless you give them another one.
	Codec codec.Codec[B, []byte]
	// Rows yields the rows of a body, each with its entry's ID. Make it with [RowsOf].
	Rows func(body B) iter.Seq2[ID, any]
	// View returns the view of a whole body. Make it with [ViewOf].
	View func(body B) any

	id      func(I) ID
	step    func(B, I) (B, O, bool)
	applied bool // Some step has changed a body.
}

// ForStep returns the StepKit of a step. id returns an input's idempotency key, as for fold.New.
// The step may be one for backends.Step, which works on bodies, or one for fold.New, in which case
// the body is the whole record. For the step of an outbox, use [ForOutboxStep].
func ForStep[I any, ID comparable, B, O any](
	id func(input I) ID, step func(body B, input I) (next B, output O, changed bool),
) *StepKit[I, ID, B, O] {
	return &StepKit[I, ID, B, O]{id: id, step: step}
}

// RowsOf converts a function that yields the rows of a body to one for [StepKit.Rows].
func RowsOf[B any, ID comparable, Row any](of func(body B) iter.Seq2[ID, Row]) func(B) iter.Seq2[ID, any] {
	return func(body B) iter.Seq2[ID, any] {
		return func(yield func(ID, any) bool) {
			for id, row := range of(body) {
				if !yield(id, row) {
					return
				}
			}
		}
	}
}

// ViewOf converts a function that returns the view of a body to one for [StepKit.View].
func ViewOf[B, V any](show func(body B) V) func(B) any {
	return func(body B) any { return show(body) }
}

// Test applies random inputs to the zero body, that of an absent key, and checks each invariant
// ("law") of steps in a subtest named after it. It stops at the first broken one, because the
// others rely on it. The failure says what to fix, and prints a short list of inputs that breaks
// it.
//
// Inputs are drawn by the rapid module, whose flags set the number of checks (-rapid.checks) and
// repeat a failure.
func (k *StepKit[I, ID, B, O]) Test(t *testing.T) {
	t.Helper()
	must(t, k.prepare())
	for _, r := range k.rules() {
		if !t.Run(r.law.Name, func(t *testing.T) { k.test(t, r) }) {
			return
		}
	}
}

// prepare returns an error that names every field that is missing.
func (k *StepKit[I, ID, B, O]) prepare() error {
	var missing error
	if k.Input == nil {
		missing = errors.Join(missing, errors.New("StepKit.Input is nil"))
	}
	if k.Log == nil {
		missing = errors.Join(missing, errors.New("StepKit.Log is nil"))
	}
	if (k.Codec.Encode == nil) != (k.Codec.Decode == nil) {
		missing = errors.Join(missing, errors.New("StepKit.Codec has only one of Encode and Decode"))
	}
	return missing
}

func (k *StepKit[I, ID, B, O]) test(t *testing.T, r rule[I]) {
	t.Helper()
	var broken string
	defer func() { // Rapid calls the check with the smallest inputs last, and then ends the test.
		if broken != "" {
			fail(t, &kit.Violation{Law: r.law, Text: broken})
		}
	}()
	rapid.Check(t, func(rt *rapid.T) {
		if text := r.check(t, rapid.SliceOfN(k.Input, 1, 20).Draw(rt, "inputs")); text != "" {
			broken = text
			rt.FailNow() // Without the text, because it may differ each time, which rapid would report as a flaky test.
		}
	})
	if !k.applied {
		t.Error("sim: the step returned changed true for no input that StepKit.Input drew, so nothing was tested")
	}
}
