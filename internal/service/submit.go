package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/projected"
)

// Result is a goferry.Result whose entry is not decoded. A rejection is no error here.
type Result struct {
	Row     envelope.Row
	Status  projected.Status
	ViewErr error
}

type outcome = projected.Outcome[*backends.Error, reply]

// Request is a goferry.Request.
type Request struct {
	Key, ID        string
	Command        any
	Metadata       map[string]string
	ExpectedOffset *int64
}

func (s *Service) SubmitRequest(ctx context.Context, r Request) (Result, error) {
	input, err := s.newRequest(ctx, r)
	if err == nil {
		err = s.admitRequest(ctx, input, nil)
	}
	if err != nil {
		return Result{}, err
	}
	out, err := s.lanes.Submit(ctx, input)
	if err == nil && errors.Is(out.Result.err, errNoRoom) {
		if err := s.admitRequest(ctx, input, out.Result.row.Entry); err != nil {
			return Result{}, err
		}
		input.admitted = true
		out, err = s.lanes.Submit(ctx, input)
	}
	if err != nil {
		return Result{}, s.explain(err)
	}
	return s.answer(input, out)
}

// newRequest validates r, and returns a request that shares no memory with it.
func (s *Service) newRequest(ctx context.Context, r Request) (request, error) {
	encoded, err := s.model.Commands.Encode(r.Command)
	metadata, metadataErr := s.model.tracer.metadata(ctx, r.Metadata)
	input := request{Message: envelope.Message{To: r.Key, Command: encoded, Metadata: metadata}, id: r.ID, staged: new(staging)}
	if r.ExpectedOffset != nil {
		if input.offset = new(*r.ExpectedOffset); *input.offset < 0 {
			err = fmt.Errorf("%w: the expected offset is negative", ErrInvalid)
		}
	}
	if err = cmp.Or(checkKey("key", r.Key), checkUnreserved("ID", r.ID), err, metadataErr); err != nil {
		return input, &ferry.Error{Key: r.Key, Err: err}
	}
	return input, nil
}

// precondition returns why a caller's request may not be appended to log. Each attempt calls it,
// also for a duplicate.
func (r request) precondition(log envelope.Log) error {
	switch {
	case r.link != nil && !r.link.advance(log, r.id):
		return ErrSkipped
	case r.offset != nil && *r.offset != log.Len:
		if *r.offset < log.Len-int64(len(log.Added())) { // The write of an earlier attempt can no longer arrive.
			r.staged.Store(false)
		}
		return fmt.Errorf("%w: it is %d, not %d", ErrWrongOffset, log.Len, *r.offset)
	}
	return nil
}

// answer returns what the caller of r gets for the outcome of its batch.
func (s *Service) answer(r request, out outcome) (Result, error) {
	key, encoded, staged := r.To, r.Command, r.staged
	switch row := out.Result.row; {
	case out.Result.err != nil:
		return Result{}, &ferry.Error{Key: key, Sent: true, Unknown: staged.Load(), Err: out.Result.err}
	case row.Trimmed:
		s.answers.count(r, row)
		return Result{}, fmt.Errorf("%w: the ID was used at offset %d, and its result is no longer stored", ErrTrimmed, row.Pos)
	case !s.model.Commands.same(row.Entry.Command, encoded):
		return Result{}, &ferry.Error{Key: key, Sent: true, Err: ErrMismatch}
	}
	s.answers.count(r, out.Result.row)
	return Result{out.Result.row, out.Status, out.Err}, nil
}

// admitRequest is admit after the backpressure on refused, which is nil or came with errNoRoom. Only its
// entry tells whether a command sends, so one that has to wait is decided before that, and again afterwards.
func (s *Service) admitRequest(ctx context.Context, r request, refused *envelope.Entry) (err error) {
	if refused != nil {
		err = s.couriers.Admit(ctx, r.To, refused)
	}
	if err = cmp.Or(err, s.admit(ctx)); err != nil {
		return &ferry.Error{Key: r.To, Err: err}
	}
	return nil
}

// admit returns why the caller with ctx may not submit. An awaited view could deadlock on its own
// lane, whereas subscriptions may finish their work during Close.
func (s *Service) admit(ctx context.Context) error {
	switch caller := s.callingView(ctx); {
	case caller == Awaited:
		return ferry.ErrReentrant
	case caller != Background && s.closing.Load():
		return ferry.ErrClosed
	}
	return nil
}
