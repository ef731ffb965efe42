package durable

import (
	"context"
	"errors"
	"fmt"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
)

// LogsOnly returns engine as a [Kind], so that a database without records can run services:
//
//	func (d *DB) Kind(name string) durable.Kind { return durable.LogsOnly(logs{d, name}) }
//
// The result keeps the optional interfaces of engine; see [As]. Its methods for records fail
// permanently with [errors.ErrUnsupported]. LogsOnly panics if engine is nil.
func LogsOnly(engine LogEngine) Kind {
	if engine == nil {
		panic("durable: engine is nil")
	}
	return logsOnly{engine}
}

// logsOnly turns a [LogEngine] into a [Kind] by adding the methods of [Engine], which all fail.
type logsOnly struct{ LogEngine }

// Unwrap implements [Wrapper], so that [As] finds the optional interfaces of the engine.
func (l logsOnly) Unwrap() any { return l.LogEngine }

// unsupported returns the permanent error of every method for records.
func (l logsOnly) unsupported() error {
	permanent := failure.New(fmt.Sprintf("%T stores only logs", l.LogEngine))
	cause := fmt.Errorf("%w: %w", permanent, errors.ErrUnsupported)
	return &backends.Error{Class: backends.ErrRefused, Err: cause}
}

func (l logsOnly) Read(context.Context, string) (StoredRecord, error) {
	return StoredRecord{}, l.unsupported()
}

func (l logsOnly) Commit(context.Context, string, backends.Fence, StoredRecord) (StoredRecord, error) {
	return StoredRecord{}, l.unsupported()
}

func (l logsOnly) Refuse(context.Context, string, backends.Fence, string, bool) error {
	return l.unsupported()
}

func (l logsOnly) Settle(context.Context, string, backends.Fence, []byte, []StoredRow) error {
	return l.unsupported()
}

func (l logsOnly) Put(context.Context, string, []StoredRow) error { return l.unsupported() }

func (l logsOnly) Delete(context.Context, string, backends.Fence) error { return l.unsupported() }

func (l logsOnly) View(context.Context, string) ([]byte, error) { return nil, l.unsupported() }

func (l logsOnly) Present(context.Context, string, []string) ([]string, error) {
	return nil, l.unsupported()
}

func (l logsOnly) Rows(context.Context, string) ([]StoredRow, error) { return nil, l.unsupported() }

func (l logsOnly) RemoveRows(context.Context, string, backends.Fence, []string) error {
	return l.unsupported()
}

func (l logsOnly) Lag(context.Context) (backends.Lag, error) { return backends.Lag{}, l.unsupported() }

func (l logsOnly) List(context.Context, Listing, string) ([]string, string, error) {
	return nil, "", l.unsupported()
}
