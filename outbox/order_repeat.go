package outbox

import (
	"github.com/goferry/goferry/internal/base/deepcopy"
	"github.com/goferry/goferry/internal/base/landed"
)

// repeat returns the error for an input that was rejected before. That is the step's own if the step gives the same one again.
// The step may also accept the input this time, so it gets a copy of the state. That is used again until it gives another answer.
func (p *pipeline[S, I, Row]) repeat(
	earlier rejection, step landed.StepFunc[I, Record[S, Row], Result[Row]], r *Record[S, Row], input I,
) error {
	used := r.scratch != nil
	if !used {
		if !p.isBounded(&r.State) {
			return earlier
		}

		state, _, copied := deepcopy.State(p.memory, r.State)
		if !copied {
			return earlier
		}
		r.scratch = &state
	}

	trial := *r
	trial.State = *r.scratch
	_, result, _ := step(trial, input)
	if result.Rejection != nil && earlier.matches(result.Rejection) {
		return result.Rejection
	}

	r.scratch = nil
	if used {
		return p.repeat(earlier, step, r, input)
	}
	return earlier
}
