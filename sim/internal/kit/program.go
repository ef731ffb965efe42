package kit

import (
	"context"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/schedule"
)

// Program is a pipeline on one key that judges its own history. The laws of a session do not fit it, because they
// need a record that lists its IDs, and a store that takes every commit.
type Program interface {
	// Call submits the inputs with the numbers ns, or resumes the key if there are none. It has do perform each
	// operation, and describes what the call has returned.
	Call(do Do, retry schedule.Schedule, ctx context.Context, ns []int) string
	// Stored describes what the store holds.
	Stored() string
	// Broken returns the first violation, which ends the history, or nil.
	Broken() *Violation
}

// Interleave is [Play] for a program. choose gets the number of options, and returns the index of one. The Answer
// of a step is its error, or else what the store holds after it.
func Interleave(ctx context.Context, program Program, c Cast, choose func(n int) int) []Step {
	store := &Store{Failure: func() error { return backends.ErrRefused }}
	w := c.world(ctx, &session{store: store, history: &History{}})
	w.program = program
	w.interleave(choose)

	// Delayed writes land before the last sweep, because a commit among them makes the record pending.
	for _, delayed := range w.network {
		w.deliver(delayed)
	}
	program.Call(func(ctx context.Context, op Op) error {
		return w.performUnchecked(ctx, "last sweeper", op, "")
	}, never, ctx, nil)

	return w.history.Steps
}

func (p *proc) callProgram(ctx context.Context, retry schedule.Schedule, c call) {
	do := func(ctx context.Context, op Op) error {
		p.w.broken = p.w.program.Broken()
		return p.do(ctx, op)
	}
	returned := p.w.program.Call(do, retry, ctx, c)

	p.w.broken = p.w.program.Broken()
	if !p.dead && p.w.broken == nil {
		p.returned(returned)
	}
}

func (w *world) performUnchecked(ctx context.Context, who string, op Op, event string) error {
	if w.program.Broken() != nil {
		return errStopped
	}

	err := run(ctx, op)
	answer := w.program.Stored()
	if err != nil {
		answer = firstLine(err)
	}

	w.history.Steps = append(w.history.Steps, Step{Who: who, Op: string(op.Kind), IDs: op.IDs, Event: event, Answer: answer})
	return err
}
