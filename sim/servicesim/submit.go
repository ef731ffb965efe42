package servicesim

import (
	"context"
	"errors"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/sim/internal/picture"
)

// method is the way in which a request is submitted.
type method int

const (
	bySubmit method = iota
	bySubmitRequest
	bySubmitAll
)

func (o *opened[S, C, E]) submit(ctx context.Context, r request, by method) error {
	command, err := o.inside.DecodeCommand(r.command)
	if err != nil {
		return nil // Only another build has this command.
	}

	switch by {
	case bySubmitRequest:
		o.called("SubmitRequest")
		var next int64
		if log := o.run.log(r.address); !o.run.absentAt(r.address, int64(len(log))) {
			next = log[len(log)-1].Offset + 1
		}
		result, err := o.SubmitRequest(ctx, goferry.Request[C]{Key: r.key, ID: r.id, Command: command, ExpectedOffset: &next})
		return o.checkAnswer(r, result, err)

	case bySubmitAll:
		o.called("SubmitAll")
		once := goferry.Request[C]{Key: r.key, ID: r.id, Command: command}
		results, errs := o.SubmitAll(ctx, []goferry.Request[C]{once, once})
		return errors.Join(o.checkAnswer(r, results[0], errs[0]), o.checkAnswer(r, results[1], errs[1]))
	}

	o.called("Submit")
	result, err := o.Submit(ctx, r.key, r.id, command)
	return o.checkAnswer(r, result, err)
}

// checkAnswer returns err unless it is a definite answer.
func (o *opened[S, C, E]) checkAnswer(r request, result goferry.Result[E], err error) error {
	_, rejected := errors.AsType[goferry.Rejection](err)
	_, own := errors.AsType[decideError](err)

	switch {
	case own && !rejected:
		o.run.count(o.name(), "errors of decide")
		return nil
	case errors.Is(err, goferry.ErrTrimmed), o.run.hostile && errors.Is(err, backends.ErrTooLarge):
		return nil
	case err != nil && !rejected:
		o.run.note(o.who, picture.Trouble, err.Error(), "%v %s fails", r.address, r.id)
		if isDefect(err) {
			o.run.fail(answered, "%v %s: %v", r.address, r.id, err)
		}
		return err
	}

	index, committed := o.indexOf(result.Entry)
	if result.ID != r.id || !committed {
		o.run.fail(oneAnswer, "%s was answered with %+v, which is not its entry in the log", r.id, result.Entry)
	} else if result.Status == projected.Projected && o.run.advance(awaitedProbe, r.address, 0) <= index {
		o.run.fail(delivered, "%s was reported as projected before the awaited view had it", r.id)
	}
	return nil
}

// isDefect reports whether err is a panic, or is about a value that cannot be stored. No fault causes
// those, and they may depend on the state, so that a later retry succeeds.
func isDefect(err error) bool {
	_, panicked := errors.AsType[*failure.PanicError](err)
	return panicked || errors.Is(err, goferry.ErrInvalid) && !errors.Is(err, backends.ErrTooLarge)
}
