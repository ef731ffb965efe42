package ferry

import (
	"slices"

	"github.com/goferry/goferry/internal/base/callctx"
)

// This file tells a fold how the inputs of its batch were submitted: see projected/DESIGN.md#order-after-a-lost-reply.

// submissions is the part of [callctx.Submitted] that a call stores. It does not change once the call has begun.
type submissions struct {
	inputs, singles, inOrder int32
	mixed                    *callctx.Mixed
	splitCause               error
}

// countSubmission notes that w is one of the inputs of b.
func (b *batch[K, I, O]) countSubmission(w *waiter[K, I, O]) {
	counts := &b.context.submissions
	counts.inputs++
	counts.splitCause = w.splitCause // A part shares its batch with no other input.

	switch {
	case w.inChain:
		counts.inOrder++
	case w.single:
		counts.singles++
	}
}

// noteMixedSubmissionsLocked notes which inputs of b came from SubmitInOrder, unless all or none did.
func (b *batch[K, I, O]) noteMixedSubmissionsLocked() {
	counts := &b.context.submissions
	if counts.inOrder == 0 || counts.inOrder == counts.inputs {
		return
	}

	inOrder := make([]bool, 0, len(b.inputs))
	for w := range b.waiters.all {
		inOrder = append(inOrder, w.inChain)
	}
	counts.mixed = &callctx.Mixed{InOrder: inOrder, Inputs: slices.Clone(b.inputs)}
}

// Submitted implements [callctx.CallProgress].
func (c *callContext[K, I, O]) Submitted() callctx.Submitted {
	c.mu.Lock()
	defer c.mu.Unlock()

	return callctx.Submitted{
		Inputs:     int(c.submissions.inputs),
		Singles:    int(c.submissions.singles),
		InOrder:    int(c.submissions.inOrder),
		Mixed:      c.submissions.mixed,
		Boxed:      c.convert != nil,
		Projecting: c.isProjecting(),
		SplitCause: c.submissions.splitCause,
	}
}

// SubmittedInputs implements [callctx.CallProgress].
func (c *callContext[K, I, O]) SubmittedInputs() any {
	c.ferry.mu.Lock()
	defer c.ferry.mu.Unlock()

	var inputs []I
	if c.batch != nil {
		for w := range c.batch.waiters.all {
			inputs = append(inputs, w.input)
		}
	}
	return inputs
}
