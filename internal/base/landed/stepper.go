package landed

import "github.com/goferry/goferry/internal/base/callctx"

// A Stepper applies the inputs of a batch to read in place of the fold, and returns the record that they lead to. It may call
// [Batch.Step] more than once for an input, and the last call counts. An outbox has one: see outbox/DESIGN.md#a-batch-gives-the-results-of-single-inputs.
type Stepper[I, S, O any] = func(read S, batch *Batch[I, S, O]) (next S)

// Batch is what a fold hands to its [Stepper].
type Batch[I, S, O any] struct {
	Inputs  []I
	Outs    []O
	Changed []bool // By input.
	Kept    []bool // By input. The results of these stand, so they must not be stepped.

	// Guessed says that the record is a guess, which is of no use unless every input changes it.
	Guessed bool

	// Stepping is 1 more than the index of the input that is being stepped, or 0. It tells which one has panicked.
	Stepping int

	StepFunc StepFunc[I, S, O]

	Order  callctx.Order
	Memory *Memory[I, S, O] // It may be nil.
}

// Step applies input, which is that at index i or a copy, to *record, and notes its result.
func (b *Batch[I, S, O]) Step(record *S, i int, input I) {
	b.Stepping = i + 1
	b.Outs[i], b.Changed[i] = b.Memory.Step(b.StepFunc, record, input, b.Order.InOrder(i))
	b.Stepping = 0
}

// SetStepper gives write its stepper. I and O must be those of write.
func SetStepper[I, O, R any, ID comparable, S any](write Holder[R, ID, S], stepper Stepper[I, S, O]) {
	write.landedSlot().stepper = stepper
}

// StepperOf returns the stepper of write, or nil if it has none.
func StepperOf[I, O, R any, ID comparable, S any](write Holder[R, ID, S]) Stepper[I, S, O] {
	stepper, _ := write.landedSlot().stepper.(Stepper[I, S, O])
	return stepper
}

// SetChecksFirst notes whether the user has promised that rejections leave nothing for the stepper of write to undo.
func SetChecksFirst[R any, ID comparable, S any](write Holder[R, ID, S], promised bool) {
	write.landedSlot().checksFirst = promised
}

// ChecksFirst returns that note, so that a test kit can hold the step to the promise.
func ChecksFirst[R any, ID comparable, S any](write Holder[R, ID, S]) bool {
	return write.landedSlot().checksFirst
}
