package sqlite_test

// These tests are about the calls that package outbox makes for one write. They are here because they need an engine.

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/bundled"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// spy is a user's wrapper of an engine, which notes its calls.
type spy struct {
	durable.Engine
	calls []string
}

func (s *spy) Read(ctx context.Context, key string) (durable.StoredRecord, error) {
	s.calls = append(s.calls, "Read")
	return s.Engine.Read(ctx, key)
}

func (s *spy) FindRows(ctx context.Context, key string, ids []string) ([]durable.StoredRow, error) {
	s.calls = append(s.calls, "FindRows")
	return s.Engine.(durable.RowFinder).FindRows(ctx, key, ids)
}

func (s *spy) Commit(ctx context.Context, key string, fence backends.Fence, next durable.StoredRecord) (durable.StoredRecord, error) {
	s.calls = append(s.calls, "Commit")
	return s.Engine.Commit(ctx, key, fence, next)
}

func (s *spy) Settle(ctx context.Context, key string, fence backends.Fence, view []byte, rows []durable.StoredRow) error {
	s.calls = append(s.calls, "Settle")
	return s.Engine.Settle(ctx, key, fence, view, rows)
}

type unwrappingSpy struct{ *spy }

func (s unwrappingSpy) Unwrap() any { return s.Engine }

// hintedSpy passes for a bundled engine.
type hintedSpy struct {
	*spy
	fault func(send func()) error // If set, it replaces the next CommitWithRows.
}

func (s *hintedSpy) ReadWithRows(ctx context.Context, key string, ids []string) (durable.StoredRecord, []durable.StoredRow, error) {
	s.calls = append(s.calls, "ReadWithRows")
	return s.Engine.(bundled.RowReader).ReadWithRows(ctx, key, ids)
}

func (s *hintedSpy) CommitWithRows(
	ctx context.Context, key string, fence backends.Fence, body []byte, rows []durable.StoredRow,
) (backends.Fence, error) {
	s.calls = append(s.calls, "CommitWithRows")
	engine := s.Engine.(outboxtest.ThroughEngine)

	if fault := s.fault; fault != nil {
		s.fault = nil
		return 0, fault(func() { engine.CommitWithRows(ctx, key, fence, body, rows) })
	}
	return engine.CommitWithRows(ctx, key, fence, body, rows)
}

type pauseError struct{}

func (pauseError) Error() string             { return "throttled" }
func (pauseError) RetryAfter() time.Duration { return time.Millisecond }

func TestCallsOfOneWrite(t *testing.T) {
	t.Parallel()
	engine := open(t, newFile(t), sqlite.Config{}).Kind("test")

	on := func(e durable.Engine) receiptTable { return outbox.OnEngine[outboxtest.Receipt](e) }
	bundled := func(s *spy) receiptTable { return on(&hintedSpy{spy: s}) }
	failing := func(class, cause error) func(*spy) receiptTable {
		return func(s *spy) receiptTable {
			return on(&hintedSpy{s, func(func()) error { return &backends.Error{Class: class, Err: cause} }})
		}
	}
	losingReply := func(s *spy) receiptTable {
		return on(&hintedSpy{s, func(send func()) error {
			send()
			return &backends.Error{Class: backends.ErrUnknown}
		}})
	}

	const once, wrapped = "ReadWithRows CommitWithRows", "Read FindRows Commit Settle"
	tests := []struct {
		name   string
		window int
		table  func(*spy) receiptTable
		want   string
	}{
		{"healthy", 0, bundled, once},
		{"too large", 0, failing(backends.ErrRefused, backends.ErrTooLarge), once + " Commit Settle"},
		{"rejected", 0, failing(backends.ErrRefused, backends.ErrInvalid), once + " Commit Settle"},
		{"refused", 0, failing(backends.ErrRefused, nil), once + " Commit Settle"},
		{"throttled", 0, failing(backends.ErrRefused, pauseError{}), once + " " + once},
		{"conflict", 0, failing(backends.ErrConflict, nil), once + " " + once},
		{"lost request", 0, failing(backends.ErrUnknown, nil), once + " " + once},
		{"lost reply", 0, losingReply, once + " ReadWithRows"},
		{"window", 1, bundled, "Read CommitWithRows"},
		{"window and lost reply", 1, losingReply, "Read CommitWithRows Read"},
		{"wrapped store", 0, func(s *spy) receiptTable { return struct{ receiptTable }{bundled(s)} }, wrapped},
		{"wrapped engine", 0, func(s *spy) receiptTable { return on(s) }, wrapped},
		{"wrapped engine with Unwrap", 0, func(s *spy) receiptTable { return on(unwrappingSpy{s}) }, wrapped},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			config := outbox.Config{Window: tt.window, Retry: schedule.Recurs(1)}

			// The first batch creates the record.
			for n, ids := range [][]string{{"a", "b"}, {"c", "d"}} {
				seen := &spy{Engine: engine}
				outcomes, err := outboxtest.Pay(t.Context(), tt.table(seen), config, tt.name, ids...)
				assert.Must(t, err)
				assert.Equal(t, strings.Join(seen.calls, " "), tt.want)

				found, err := on(engine).Find(t.Context(), tt.name, ids)
				assert.Must(t, err)
				for i, outcome := range outcomes {
					assert.Equal(t, outcome.Status, projected.Projected)
					assert.Equal(t, outcome.Result.Row, found[ids[i]])
					assert.Equal(t, outcome.Result.Row.After.Entries, 2*n+i+1)
				}
			}
		})
	}
}

func TestOneWriteResumesOnceTheOutboxIsEmpty(t *testing.T) {
	t.Parallel()
	seen := &spy{Engine: open(t, newFile(t), sqlite.Config{}).Kind("test")}
	pay(t, outbox.OnEngine[outboxtest.Receipt](rejectingRow{seen.Engine}), "bad")

	store := outbox.OnEngine[outboxtest.Receipt](&hintedSpy{spy: seen})
	for _, id := range []string{"a", "b"} {
		assert.Must(t, assert.Err(outboxtest.Pay(t.Context(), store, outbox.Config{}, "k", id)))
	}
	assert.Equal(t, strings.Join(seen.calls, " "), "ReadWithRows Commit Settle ReadWithRows CommitWithRows")

	rows, err := store.Rows(t.Context(), "k")
	assert.Must(t, err)
	assert.Equal(t, len(rows), 3)
}

func TestOneWriteKeepsTheBoundsOfABatch(t *testing.T) {
	t.Parallel()
	store := newReceipts(open(t, newFile(t), sqlite.Config{}))

	for _, config := range []outbox.Config{{MaxRows: 1}, {MaxBytes: 100}} {
		_, want := outboxtest.Pay(t.Context(), struct{ receiptTable }{store}, config, "k", "a", "b")
		_, got := outboxtest.Pay(t.Context(), store, config, "k", "a", "b")

		if !failure.IsPermanent(got) || got.Error() != want.Error() {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}
