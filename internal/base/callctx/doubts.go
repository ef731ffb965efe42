package callctx

import (
	"context"
	"sync"
)

// Doubts collects the reasons why the result of a read cannot be given to a caller as it is. A store notes them during
// the read, and the code that has asked for the read resolves them if it is going to answer without a write. A write that
// succeeds resolves them at no cost: it is fenced on the record, and is durable only after all that the read has seen.
// The exception is a key without a record: see [FoundNoRecord].
//
// It is safe for concurrent use, because a user's read function may make its requests in parallel.
type Doubts struct {
	mu    sync.Mutex
	notes Notes // guarded by mu
}

// Notes are the contents of a [Doubts]. The IDs have the store's type, which need not be the reader's.
type Notes struct {
	Confirmations Confirmations // See [ConfirmLater].
	FoundLater    []any         // See [FoundLater].
	FoundInRecord []any         // See [FoundInRecord].
	NoRecord      bool          // See [FoundNoRecord].
}

// Confirmations each wait until what one read has seen is as durable as an acknowledged write.
type Confirmations []func(context.Context) error

// Wait runs all confirmations, and returns the first error as an [*UnconfirmedError].
func (all Confirmations) Wait(ctx context.Context) error {
	for _, confirm := range all {
		if err := confirm(ctx); err != nil {
			return &UnconfirmedError{err}
		}
	}
	return nil
}

// UnconfirmedError is the failure of a confirmation. It has not passed through the user's read function, which would
// have given it the type of error that the pipeline retries. So package schedule retries it like any such type.
type UnconfirmedError struct{ error }

func (e *UnconfirmedError) Unwrap() error { return e.error }

type doubtsKey struct{}

// WithDoubts returns a context whose reads note their doubts in a new Doubts. A [Writer] is also such a context.
func WithDoubts(ctx context.Context) (context.Context, *Doubts) {
	d := new(Doubts)
	return context.WithValue(ctx, doubtsKey{}, d), d
}

// Take returns what has been noted since the last call.
func (d *Doubts) Take() Notes {
	d.mu.Lock()
	defer d.mu.Unlock()

	notes := d.notes
	d.notes = Notes{}
	return notes
}

// ConfirmLater notes that a read with ctx may have seen a write that was never acknowledged, and that a failover would
// lose. confirm must wait until all that the read has seen is as durable as an acknowledged write, or fail with a
// *backends.Error. It is called, possibly more than once, if a pipeline relies on the read without a write of its own.
//
// ConfirmLater returns false, and confirm is never called, if ctx has no [Doubts].
func ConfirmLater(ctx context.Context, confirm func(context.Context) error) bool {
	return note(ctx, func(n *Notes) { n.Confirmations = append(n.Confirmations, confirm) })
}

// FoundLater notes that a read with ctx has found these rows, but not at the moment at which it read the record. So the
// record may lack the effects of their inputs.
func FoundLater[ID comparable, Row any](ctx context.Context, rows map[ID]Row) {
	note(ctx, func(n *Notes) {
		for id := range rows {
			n.FoundLater = append(n.FoundLater, id)
		}
	})
}

// FoundInRecord notes that the record itself has the inputs with these IDs. That can only save a read.
func FoundInRecord[ID comparable](ctx context.Context, ids []ID) {
	note(ctx, func(n *Notes) {
		for _, id := range ids {
			n.FoundInRecord = append(n.FoundInRecord, id)
		}
	})
}

// FoundNoRecord notes that a read with ctx, which needs a confirmation, has found no record. A failover changes every fence,
// but such a key has none. So its write can succeed although rows that were found later are lost.
func FoundNoRecord(ctx context.Context) {
	note(ctx, func(n *Notes) { n.NoRecord = true })
}

// note applies add to the Doubts of ctx, and reports whether it has one.
func note(ctx context.Context, add func(*Notes)) bool {
	d, ok := ctx.Value(doubtsKey{}).(*Doubts)
	if !ok {
		return false
	}

	d.mu.Lock()
	defer d.mu.Unlock()

	add(&d.notes)
	return true
}
