package outboxtest

import (
	"context"
	"errors"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/outbox"
)

var (
	errTimeout   = errors.New("timeout")
	errThrottled = &backends.Error{Class: backends.ErrRefused}
)

// faultyTable is the store as one process of a [history] sees it.
type faultyTable struct {
	*outbox.Store[Receipt]

	history *history
	yield   func(struct{}) bool
	crashed bool
}

// awaitTurn lets the other processes run. It returns false once this one has crashed.
func (f *faultyTable) awaitTurn() bool {
	f.crashed = f.crashed || !f.yield(struct{}{})
	return !f.crashed
}

// read waits for the turn of a read, and returns its fault or nil.
func (f *faultyTable) read() error {
	if !f.awaitTurn() || f.history.random.IntN(20) == 0 {
		return errTimeout
	}
	return nil
}

// write performs request in its turn, or gives it a fault.
func (f *faultyTable) write(request func() error) error {
	if !f.awaitTurn() {
		return errTimeout
	}

	switch f.history.random.IntN(20) {
	case 0, 1:
		return errThrottled
	case 2: // The reply is lost.
		_ = request()
		return errTimeout
	case 3:
		f.history.delayed = append(f.history.delayed, func() { _ = request() })
		return errTimeout
	case 4: // The driver resends the request, and reports only what became of the second copy.
		_ = request()
		return f.write(request)
	}
	return request()
}

func (f *faultyTable) Get(ctx context.Context, key string) ([]byte, string, error) {
	if err := f.read(); err != nil {
		return nil, "", err
	}
	return f.Store.Get(ctx, key)
}

func (f *faultyTable) Find(ctx context.Context, key string, ids []string) (map[string]Receipt, error) {
	if err := f.read(); err != nil {
		return nil, err
	}
	return f.Store.Find(ctx, key, ids)
}

func (f *faultyTable) Swap(ctx context.Context, key, token string, body []byte, pending bool) (string, error) {
	var next string
	err := f.write(func() (err error) {
		next, err = f.Store.Swap(ctx, key, token, body, pending)
		return err
	})
	return next, err
}

// Insert makes one request per row.
func (f *faultyTable) Insert(ctx context.Context, key string, entries []outbox.Entry[Receipt]) []error {
	errs := make([]error, len(entries))
	for i := range entries {
		errs[i] = f.write(func() error { return f.Store.Insert(ctx, key, entries[i:i+1])[0] })
	}
	return errs
}
