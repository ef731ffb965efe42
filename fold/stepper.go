package fold

import "github.com/goferry/goferry/internal/base/landed"

// stepper returns the function that applies the call's batch in place of stepAll, or nil. A single input has no other that
// it could disturb.
func (c *call[R, E, K, I, ID, S, O]) stepper() landed.Stepper[I, S, O] {
	if len(c.inputs) == 1 {
		return nil
	}
	return landed.StepperOf[I, O](c.f)
}

// stepThrough is stepAll for a pipeline with a stepper.
func (c *call[R, E, K, I, ID, S, O]) stepThrough(
	stepper landed.Stepper[I, S, O], next *S, kept keptResults, guessed bool,
) (changed changes) {
	batch := &landed.Batch[I, S, O]{
		Inputs:   c.inputs,
		Outs:     c.outs,
		Changed:  make([]bool, len(c.inputs)),
		Kept:     make([]bool, len(c.inputs)),
		Guessed:  guessed,
		StepFunc: c.f.Step,
		Order:    c.order,
		Memory:   c.memory,
	}
	for i := range batch.Kept {
		batch.Kept[i] = kept.has(i)
	}

	defer func() { c.status.steppingInput = batch.Stepping }()
	*next = stepper(*next, batch)

	for i, stepChanged := range batch.Changed {
		changed.note(i, stepChanged, c.order.Matters)
	}
	return changed
}
