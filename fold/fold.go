package fold

import (
	"context"
	"runtime/debug"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/callctx"
	"github.com/goferry/goferry/schedule"
)

// FoldWrite describes how inputs are folded into the records of a store that takes one fenced write
// per key. Its functions are the user's. They take the environment R, such as a store or a
// connection pool, first, where a method has its receiver, so that method expressions such as
// Store.Read fit as they are.
//
// The type parameters are: R the environment, E the typed failure that is retried, K a key, I an
// input, ID the identity of an input, S the record of a key, and O what Step returns for an input.
//
// The zero value is not usable: make one with [New], or fill in every function. A FoldWrite is
// immutable and may be used concurrently.
type FoldWrite[R any, E error, K comparable, I any, ID comparable, S, O any] struct {
	// ID returns the identity of an input. This package calls it only for ReadFor, because Step
	// recognizes replays. It is also here for packages that build on this one, such as projected.
	ID func(input I) ID

	// Read returns the record of key, with the fence that Write compares. For a key that the store
	// does not have it returns the zero record, and no error.
	Read func(env R, ctx context.Context, key K) (S, error)

	// ReadFor, if it is not nil, is used instead of Read by calls with inputs. ids are the
	// identities of the inputs, in their order, and then those that Refs returns. It is for stores
	// that keep more of a key than a record holds, and bring with the record what they know of
	// these identities: see [FoldWrite.For].
	ReadFor func(env R, ctx context.Context, key K, ids []ID) (S, error)

	// Refs returns the identities of further inputs that Step looks for, as a refund does for its
	// payment. It may be nil.
	Refs func(input I) []ID

	// Step folds one input into record. It returns the next record, the answer to the input, and
	// whether the record changed. If it did not, next is ignored.
	//
	// Step must be pure, because it is called again when an attempt fails. It must not change
	// record in place, because records may share memory. If record already holds the input, Step
	// must return its answer without applying it again: that is what makes retries safe.
	Step func(record S, input I) (next S, out O, changed bool)

	// Write stores next if the store still holds read, and otherwise fails. It returns the record
	// as stored, with its new fence.
	//
	// Its error says what is known. If it is or wraps a [failure.NotWritten] that reports true,
	// nothing was written, as after a conflict or a refusal. After any other error the write may
	// have happened, or may still happen. A write that will never succeed fails with a
	// [failure.Permanent], which is not retried.
	Write func(env R, ctx context.Context, key K, read, next S) (stored S, err error)

	// Retry says whether and when there is another attempt after a typed failure. Each begins with
	// a new read. The zero value allows no retries.
	Retry schedule.Schedule

	_ struct{}
}

// New makes a FoldWrite. The typed failure E is in the signature of no function, so it cannot be
// inferred, and is the only type argument to write: New[*StoreError](...). New panics if a function
// is nil, and names it.
func New[E error, R any, K comparable, I any, ID comparable, S, O any](
	id func(I) ID,
	read func(R, context.Context, K) (S, error),
	step func(S, I) (S, O, bool),
	write func(R, context.Context, K, S, S) (S, error),
	retry schedule.Schedule,
) FoldWrite[R, E, K, I, ID, S, O] {
	f := FoldWrite[R, E, K, I, ID, S, O]{ID: id, Read: read, Step: step, Write: write, Retry: retry}
	f.mustBeWhole()
	return f
}

// For returns f with read as its ReadFor.
func (f FoldWrite[R, E, K, I, ID, S, O]) For(read func(env R, ctx context.Context, key K, ids []ID) (S, error)) FoldWrite[R, E, K, I, ID, S, O] {
	f.ReadFor = read
	return f
}

func (f FoldWrite[R, E, K, I, ID, S, O]) mustBeWhole() {
	switch {
	case f.ID == nil:
		panic("fold: FoldWrite.ID is nil")
	case f.Read == nil:
		panic("fold: FoldWrite.Read is nil")
	case f.Step == nil:
		panic("fold: FoldWrite.Step is nil")
	case f.Write == nil:
		panic("fold: FoldWrite.Write is nil")
	}
}

// Provided is a FoldWrite with its environment: see [FoldWrite.Provide]. The zero value is not
// usable.
type Provided[K comparable, I, O any] struct {
	call func(context.Context, K, []I) ([]O, error)
}

// Provide returns f with env as the environment of its functions. It panics if a function is nil,
// and names it.
func (f FoldWrite[R, E, K, I, ID, S, O]) Provide(env R) Provided[K, I, O] {
	f.mustBeWhole()
	return Provided[K, I, O]{call: func(ctx context.Context, key K, inputs []I) ([]O, error) {
		var record S
		return f.Run(env, ctx, key, inputs, &record)
	}}
}

// Call folds inputs into the record of key, with one read and at most one write per attempt. The
// n-th answer belongs to the n-th input. Call blocks until an attempt succeeds or there is no
// further retry. When ctx ends it returns as soon as the functions of the store do. Without inputs
// it does nothing.
//
// Its error is an [*Error], and holds for every input. Call may be called concurrently, for the
// same key too, because the fence of the store keeps the writes apart. In a call of a ferry it
// gives the slot away between two attempts: see [schedule.Pause].
func (p Provided[K, I, O]) Call(ctx context.Context, key K, inputs []I) ([]O, error) {
	return p.call(ctx, key, inputs)
}

// Run is [Provided.Call] for packages that go on to work with the record. It sets record to what
// Write returned, or to what was read if no input changed it. That is a pointer, because records may
// be large and copying them takes time.
func (f *FoldWrite[R, E, K, I, ID, S, O]) Run(env R, ctx context.Context, key K, inputs []I, record *S) (outs []O, err error) {
	if len(inputs) == 0 {
		return nil, nil
	}
	at := Error{Phase: Reading}
	defer func() {
		// One place is enough for all functions of the user, because a panic is never retried.
		if v := recover(); v != nil {
			outs, err = nil, at.around(key, &failure.PanicError{Value: v, Stack: debug.Stack()})
		}
	}()
	outs = make([]O, len(inputs))
	ids := f.idsOf(inputs)
	writer := &callctx.Writer{Context: ctx}
	defer writer.End(false)
	_, err = schedule.RetryFailures[E](ctx, f.Retry, func(ctx context.Context) (_ struct{}, err error) {
		at.Attempts++
		err = f.attempt(env, ctx, writer, key, inputs, ids, outs, record, &at)
		writer.End(err != nil && failure.IsConflict(err))
		return struct{}{}, err
	})
	if err != nil {
		return nil, at.around(key, err)
	}
	return outs, nil
}

// attempt reads, folds and writes once. It keeps at up to date, from which Run makes the error if
// something fails or panics.
func (f *FoldWrite[R, E, K, I, ID, S, O]) attempt(env R, ctx, readCtx context.Context, key K, inputs []I, ids []ID, outs []O, record *S, at *Error) (err error) {
	at.Phase = Reading
	if err := f.read(env, readCtx, key, ids, record); err != nil {
		return err
	}
	at.Phase = Stepping
	next, changed := *record, false
	for i, input := range inputs {
		at.stepping = i + 1
		folded, out, ch := f.Step(next, input)
		outs[i] = out
		if ch {
			next, changed = folded, true
		}
	}
	at.stepping = 0
	if !changed {
		return nil
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	// If Write panics the outcome is unknown. Once that is so it stays so, whatever later attempts
	// do.
	before := at.Unknown
	at.Phase, at.Unknown = Writing, true
	if *record, err = f.Write(env, ctx, key, *record, next); err != nil {
		at.Unknown = before || !failure.IsNotWritten(err)
		at.refused = failure.IsPermanent(err)
	}
	return err
}

// ReadAgain reads the record of key as a call with inputs does. It is for packages that go on to
// work with the record.
func (f *FoldWrite[R, E, K, I, ID, S, O]) ReadAgain(env R, ctx context.Context, key K, inputs []I, record *S) error {
	return f.read(env, ctx, key, f.idsOf(inputs), record)
}

func (f *FoldWrite[R, E, K, I, ID, S, O]) read(env R, ctx context.Context, key K, ids []ID, record *S) (err error) {
	if len(ids) == 0 {
		*record, err = f.Read(env, ctx, key)
	} else {
		*record, err = f.ReadFor(env, ctx, key, ids)
	}
	return err
}

// idsOf returns the identities that ReadFor asks for, nil if there is no ReadFor.
func (f *FoldWrite[R, E, K, I, ID, S, O]) idsOf(inputs []I) []ID {
	if f.ReadFor == nil {
		return nil
	}
	ids := make([]ID, 0, len(inputs))
	for _, input := range inputs {
		ids = append(ids, f.ID(input))
	}
	if f.Refs != nil {
		for _, input := range inputs {
			ids = append(ids, f.Refs(input)...)
		}
	}
	return ids
}
