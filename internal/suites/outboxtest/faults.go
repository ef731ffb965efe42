package outboxtest

import (
	"context"
	"errors"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/outbox"
)

var (
	errTimeout   = errors.New("timeout")
	errThrottled = &backends.Error{Class: backends.ErrRefused}
)

// faultyTable is the store as one process of a [history] sees it.
type faultyTable struct {
	*outbox.Store[Receipt]

	history      *history
	yield        func(struct{}) bool
	crashed      bool
	neverResends bool // As the bundled engines promise.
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
		if f.neverResends {
			break
		}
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

// faultyEngine is the engine as one process sees it. A Store on it takes its shortcuts, which then have faults too.
type faultyEngine struct {
	ThroughEngine
	process *faultyTable
}

// write gives request the context of the history, because it may arrive after its call has ended.
func (f faultyEngine) write(request func(context.Context) error) error {
	return f.process.write(func() error { return request(f.process.history.ctx) })
}

func (f faultyEngine) Read(ctx context.Context, key string) (durable.StoredRecord, error) {
	if err := f.process.read(); err != nil {
		return durable.StoredRecord{}, err
	}
	return f.ThroughEngine.Read(ctx, key)
}

func (f faultyEngine) FindRows(ctx context.Context, key string, ids []string) ([]durable.StoredRow, error) {
	if err := f.process.read(); err != nil {
		return nil, err
	}
	return f.ThroughEngine.FindRows(ctx, key, ids)
}

func (f faultyEngine) Commit(_ context.Context, key string, fence backends.Fence, next durable.StoredRecord) (durable.StoredRecord, error) {
	var stored durable.StoredRecord
	err := f.write(func(ctx context.Context) (err error) {
		stored, err = f.ThroughEngine.Commit(ctx, key, fence, next)
		return err
	})
	return stored, err
}

func (f faultyEngine) Settle(_ context.Context, key string, fence backends.Fence, view []byte, rows []durable.StoredRow) error {
	return f.write(func(ctx context.Context) error { return f.ThroughEngine.Settle(ctx, key, fence, view, rows) })
}

func (f faultyEngine) CommitWithRows(
	_ context.Context, key string, fence backends.Fence, body []byte, rows []durable.StoredRow,
) (backends.Fence, error) {
	f.process.history.writesThrough++

	var next backends.Fence
	err := f.write(func(ctx context.Context) (err error) {
		next, err = f.ThroughEngine.CommitWithRows(ctx, key, fence, body, rows)
		return err
	})
	return next, err
}

// faultyUnreadEngine is a faultyEngine on an [UnreadEngine].
type faultyUnreadEngine struct {
	faultyEngine
	NoRounds
}

func (f faultyUnreadEngine) CommitUnread(
	_ context.Context, key string, fence backends.Fence, body []byte, rows []durable.StoredRow,
) (backends.Fence, error) {
	var next backends.Fence
	err := f.write(func(ctx context.Context) (err error) {
		next, err = f.ThroughEngine.(UnreadEngine).CommitUnread(ctx, key, fence, body, rows)
		return err
	})
	return next, err
}
