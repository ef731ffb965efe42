package fold

import (
	"context"

	"github.com/goferry/goferry/failure"
)

// attemptWithGuess folds inputs into the record that Guess returns and writes the result, without a read.
//
// If settled is true, err is the outcome of the attempt. Otherwise nothing was written, and the caller must
// read the record and compute outs again: the guess may have been stale, or have lacked an input that is
// already stored.
func (f *FoldWrite[R, E, K, I, ID, S, O]) attemptWithGuess(
	env R, ctx context.Context, key K, inputs []I, outs []O, record *S, status *Error,
) (settled bool, err error) {
	var next S
	usable := f.foldGuess(env, key, inputs, outs, record, &next)
	if !usable || ctx.Err() != nil {
		return false, nil
	}

	err = f.write(env, ctx, key, record, &next, status)
	if err != nil && !status.Unknown && (status.writeRejected || failure.IsConflict(err)) {
		// A wrong guess may have caused this failure, so it does not count against the inputs.
		status.writeRejected = false
		return false, nil
	}
	return true, err
}

// foldGuess sets *record to the guess, and *next to the result of applying the inputs to it. It reports whether
// there is a guess and every input changes it. Only then does a successful write confirm all results.
//
// After a panic it returns false. If the guess was not the cause, the panic recurs after the read, and is
// reported then.
func (f *FoldWrite[R, E, K, I, ID, S, O]) foldGuess(env R, key K, inputs []I, outs []O, record, next *S) (usable bool) {
	defer func() { _ = recover() }()

	var hasGuess bool
	*record, hasGuess = f.Guess(env, key, inputs)
	if !hasGuess {
		return false
	}

	*next = *record
	for i, input := range inputs {
		var changed bool
		*next, outs[i], changed = f.Step(*next, input)
		if !changed {
			return false
		}
	}
	return true
}
