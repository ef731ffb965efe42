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

type logsOnly struct{ LogEngine }

func (l logsOnly) Unwrap() any { return l.LogEngine }

func (l logsOnly) noRecords() error {
	cause := fmt.Errorf("%w: %w", failure.New(fmt.Sprintf("%T stores only logs", l.LogEngine)), errors.ErrUnsupported)
	return &backends.Error{Class: backends.ErrRefused, Err: cause}
}

func (l logsOnly) Read(context.Context, string) (StoredRecord, error) {
	return StoredRecord{}, l.noRecords()
}

func (l logsOnly) Commit(context.Context, string, backends.Fence, StoredRecord) (StoredRecord, error) {
	return StoredRecord{}, l.noRecords()
}

func (l logsOnly) Refuse(context.Context, string, backends.Fence, string, bool) error {
	return l.noRecords()
}

func (l logsOnly) Settle(context.Context, string, backends.Fence, []byte, []StoredRow) error {
	return l.noRecords()
}

func (l logsOnly) Put(context.Context, string, []StoredRow) error { return l.noRecords() }

func (l logsOnly) Delete(context.Context, string, backends.Fence) error { return l.noRecords() }

func (l logsOnly) View(context.Context, string) ([]byte, error) { return nil, l.noRecords() }

func (l logsOnly) Present(context.Context, string, []string) ([]string, error) {
	return nil, l.noRecords()
}

func (l logsOnly) Rows(context.Context, string) ([]StoredRow, error) { return nil, l.noRecords() }

func (l logsOnly) RemoveRows(context.Context, string, backends.Fence, []string) error {
	return l.noRecords()
}

func (l logsOnly) Lag(context.Context) (backends.Lag, error) { return backends.Lag{}, l.noRecords() }

func (l logsOnly) List(context.Context, Listing, string) ([]string, string, error) {
	return nil, "", l.noRecords()
}
