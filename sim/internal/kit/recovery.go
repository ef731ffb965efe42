package kit

import (
	"context"
	"iter"
	"time"
)

// A sound client may fail for a while after the test has ended its contexts or cut its connections. The pool of go-redis, for
// one, refuses all requests after many dials have timed out. So no check takes an error for the store's fault right after that.

// awaitRecovery returns when key can be read again, even if ctx has ended. If that takes too long, it returns the last
// error. A caller may ignore that if its next request would report it.
func (s *Store) awaitRecovery(ctx context.Context, key any) error {
	_, err := insistent(s).ReadFor(context.WithoutCancel(ctx), key, firstInputs[:1])
	return err
}

// CauseFatalRequest is the likely cause if a store stops working after it has rejected something.
const CauseFatalRequest = "a request for which the server closes the connection, and a client that opens no other. " +
	"Reject such a request before you send it, with backends.ErrTooLarge or backends.ErrInvalid"

// awaitCalls returns when a new key can be written and projected, or else the last error. It follows requests whose errors are
// allowed, because a client that has given up would seem to reject all later ones.
func (s *Store) awaitCalls(ctx context.Context) error {
	key := s.NewKey()
	ctx, cancel := context.WithTimeout(ctx, Patience) // A client may wait for a connection that never comes.
	defer cancel()

	return Insist(ctx, func() error {
		answers, err := s.Call(Direct, never, ctx, key, firstInputs[:1])
		if err != nil || answers[0].Rejected {
			return err
		}
		return answers[0].Err
	})
}

// insistent returns store with reads that are repeated when they fail, because a connection may
// have been lost.
func insistent(store *Store) *Store {
	s := *store
	s.Read = func(ctx context.Context, key any) (record any, err error) {
		err = Insist(ctx, func() (err error) { record, err = store.Read(ctx, key); return err })
		return record, err
	}
	s.ReadFor = func(ctx context.Context, key any, ns []int) (record any, err error) {
		err = Insist(ctx, func() (err error) { record, err = store.ReadFor(ctx, key, ns); return err })
		return record, err
	}
	s.View = func(ctx context.Context, key any) (view []any, err error) {
		err = Insist(ctx, func() (err error) { view, err = store.View(ctx, key); return err })
		return view, err
	}
	s.PendingKeys = func(ctx context.Context) iter.Seq2[any, error] {
		var keys []any
		err := Insist(ctx, func() (err error) { keys, err = collect(store.PendingKeys(ctx)); return err })
		return func(yield func(any, error) bool) {
			for _, key := range keys {
				if !yield(key, nil) {
					return
				}
			}
			if err != nil {
				yield(nil, err)
			}
		}
	}
	return &s
}

// Insist repeats a request until it succeeds, ctx ends, or a client has had enough time to reconnect.
func Insist(ctx context.Context, request func() error) error {
	err := request()
	for deadline := time.Now().Add(limit); err != nil && ctx.Err() == nil && time.Now().Before(deadline); err = request() {
		pause(ctx)
	}
	return err
}
