package fold

import (
	"context"

	"github.com/goferry/goferry/failure"
)

// guess is an attempt without a read. Unless it has settled the attempt, it has written nothing and
// its results do not count: the record may have been stale, or have lacked an input that is stored.
func (f *FoldWrite[R, E, K, I, ID, S, O]) guess(env R, ctx context.Context, key K, inputs []I, outs []O, record *S, at *Error) (settled bool, err error) {
	var next S
	if !f.foldGuess(env, key, inputs, outs, record, &next) || ctx.Err() != nil {
		return false, nil
	}
	err = f.write(env, ctx, key, record, &next, at)
	if err != nil && !at.Unknown && (at.refused || failure.IsConflict(err)) {
		at.refused = false
		return false, nil
	}
	return true, err
}

// foldGuess reports whether there is a guess, and every input changes it. Only then does a write check
// all results. A panic is left to the attempt that follows.
func (f *FoldWrite[R, E, K, I, ID, S, O]) foldGuess(env R, key K, inputs []I, outs []O, record, next *S) (complete bool) {
	defer func() { _ = recover() }()
	var changed bool
	if *record, changed = f.Guess(env, key, inputs); !changed {
		return false
	}
	*next = *record
	for i, input := range inputs {
		if *next, outs[i], changed = f.Step(*next, input); !changed {
			return false
		}
	}
	return true
}
