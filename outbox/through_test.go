package outbox_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/callctx"
	"github.com/goferry/goferry/internal/store/bundled"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
)

// hintedEngine has extras of a bundled engine, and lists its calls. It always reads the same, and stores nothing.
type hintedEngine struct {
	durable.Engine

	record     durable.StoredRecord
	rows       []durable.StoredRow
	through    func() error // The result of CommitWithRows.
	confirmErr error

	calls []string
	sent  string // The arguments of the last CommitWithRows.
}

func (e *hintedEngine) Read(ctx context.Context, _ string) (durable.StoredRecord, error) {
	e.confirmLater(ctx)
	return e.record, nil
}

func (e *hintedEngine) ReadWithRows(ctx context.Context, _ string, _ []string) (durable.StoredRecord, []durable.StoredRow, error) {
	e.confirmLater(ctx)
	return e.record, e.rows, nil
}

func (e *hintedEngine) Commit(_ context.Context, _ string, fence backends.Fence, next durable.StoredRecord) (durable.StoredRecord, error) {
	e.calls = append(e.calls, "commit")
	next.Fence = fence + 1
	return next, nil
}

func (e *hintedEngine) Settle(context.Context, string, backends.Fence, []byte, []durable.StoredRow) error {
	e.calls = append(e.calls, "settle")
	return nil
}

func (e *hintedEngine) CommitWithRows(_ context.Context, key string, fence backends.Fence, body []byte, rows []durable.StoredRow) (backends.Fence, error) {
	e.calls = append(e.calls, "through")
	e.sent = fmt.Sprintf("%s %d %s %s", key, fence, body, rows)
	return fence + 1, e.through()
}

// confirmLater leaves the confirmation of a read to the pipeline, as the engine of PostgreSQL does.
func (e *hintedEngine) confirmLater(ctx context.Context) {
	callctx.ConfirmLater(ctx, func(context.Context) error { return e.confirmErr })
}

func (e *hintedEngine) Traits() bundled.Traits { return bundled.Traits{SweepPause: time.Minute} }

func (e *hintedEngine) CheckIDs(_ string, ids []string) error {
	if slices.Contains(ids, "too long") {
		return refusal(backends.ErrInvalid)
	}
	return nil
}

func refusal(cause error) error { return &backends.Error{Class: backends.ErrRefused, Err: cause} }

type pauseError struct{}

func (pauseError) Error() string             { return "throttled" }
func (pauseError) RetryAfter() time.Duration { return time.Second }

// counter returns a pipeline whose inputs are IDs, and whose rows number them.
func counter(config outbox.Config) outbox.Pipeline[int, string, int] {
	config.Retry = noRetries
	step := func(n int, _ string) (int, int, error) { return n + 1, n + 1, nil }
	return outbox.New(func(id string) string { return id }, step, config)
}

func TestWhenOneWriteFallsBack(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		result, want error
		cancels      bool
		calls        string
	}{
		"success":                   {calls: "through"},
		"too large":                 {result: refusal(backends.ErrTooLarge), calls: "through commit settle"},
		"a lock":                    {result: refusal(errDown), calls: "through commit settle"},
		"a throttle":                {result: refusal(pauseError{}), want: pauseError{}, calls: "through"},
		"a conflict":                {result: &backends.Error{Class: backends.ErrConflict}, want: backends.ErrConflict, calls: "through"},
		"an unknown outcome":        {result: errDown, want: backends.ErrUnknown, calls: "through"},
		"a lock at the deadline":    {result: refusal(errDown), cancels: true, want: errDown, calls: "through"},
		"a bad row at the deadline": {result: refusal(backends.ErrInvalid), cancels: true, want: context.Canceled, calls: "through"},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			engine := &hintedEngine{through: func() error {
				if test.cancels {
					cancel()
				}
				return test.result
			}}

			_, err := counter(outbox.Config{}).Provide(outbox.OnEngine[int](engine)).Call(ctx, "k", []string{"a"})
			assert.ErrorIs(t, err, test.want)
			assert.Equal(t, failure.IsPermanent(err), false)
			assert.Equal(t, strings.Join(engine.calls, " "), test.calls)
		})
	}
}

func TestOneWriteKeepsTheRowsThatAreWaiting(t *testing.T) {
	t.Parallel()
	engine := newStoringEngine()
	engine.records["k"] = durable.StoredRecord{Fence: 1, Behind: true, Body: []byte(`{"outbox":[{"id":"a","row":1}],"version":1,"state":1}`)}
	call := counter(outbox.Config{}).Provide(outbox.OnEngine[int](engine)).Call

	assert.Must(t, assert.Err(call(t.Context(), "k", []string{"b"})))
	assert.Equal(t, fmt.Sprintf("%s", engine.rows["k"]), "[{a 1} {b 2}]")
}

func TestOneWriteRejectsWhatTwoStepsReject(t *testing.T) {
	t.Parallel()
	engine := &hintedEngine{}
	for _, on := range []durable.Engine{engine, outboxtest.InTwoWrites(engine)} {
		call := counter(outbox.Config{MaxRows: 1, Window: 1}).Provide(outbox.OnEngine[int](on)).Call

		assert.ErrorIs(t, assert.Err(call(t.Context(), "k", []string{"a", "b"})), backends.ErrTooLarge)
		assert.ErrorIs(t, assert.Err(call(t.Context(), "k", []string{"\xff"})), backends.ErrInvalid)
		assert.ErrorIs(t, assert.Err(call(t.Context(), "k", []string{"too long"})), backends.ErrInvalid)
	}
	assert.Equal(t, len(engine.calls), 0)
}

func TestAWindowOnAWrappedEngineChecksIDs(t *testing.T) {
	t.Parallel()
	engine := &hintedEngine{}
	call := counter(outbox.Config{Window: 1}).Provide(outbox.OnEngine[int](outboxtest.InTwoWrites(engine))).Call

	assert.ErrorIs(t, assert.Err(call(t.Context(), "k", []string{"too long"})), backends.ErrInvalid)
	assert.Equal(t, len(engine.calls), 0)
	assert.NoError(t, assert.Err(call(t.Context(), "k", []string{"a"})))
}

func TestOneWriteRejectsValuesThatCannotBeEncoded(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ id, state, row string }{{id: "\xff"}, {id: "a", state: "\xff"}, {id: "a", row: "\xff"}} {
		row := Receipt{Payment: Payment{ID: test.row}}
		step := func(string, Payment) (string, Receipt, error) { return test.state, row, nil }
		write := outbox.New(Payment.Ident, step, outbox.Config{})
		store := outbox.OnEngine[Receipt](&hintedEngine{through: noFault})

		_, err := write.Provide(store).Call(t.Context(), "k", []Payment{{ID: test.id}})
		assert.ErrorIs(t, err, backends.ErrInvalid)
	}
}

func TestOneWriteReturnsTheStoredRecord(t *testing.T) {
	t.Parallel()
	engine := &hintedEngine{through: noFault}
	store, commit := outbox.OnEngine[int](engine), counter(outbox.Config{}).Fold

	var record outbox.Record[int, int]
	for _, id := range []string{"a", "b"} {
		next, _, _ := commit.Step(record, id)
		stored, err := commit.Write(store, t.Context(), "k", record, next)
		assert.Must(t, err)
		record = stored
	}

	assert.Equal(t, engine.sent, `k 1 {"version":2,"state":2} [{b 2}]`)
	_, result, _ := commit.Step(record, "a")
	assert.Equal(t, result, outbox.Result[int]{Row: 1, Duplicate: true})
}

func TestEveryDuplicateIsConfirmed(t *testing.T) {
	t.Parallel()
	row := []durable.StoredRow{{ID: "a", Body: []byte("1")}}
	for _, test := range []struct {
		body string
		rows []durable.StoredRow
		want error
	}{
		{`{"version":1,"state":1}`, row, errDown},
		{`{"version":1,"state":1}`, nil, nil},
		{`{"outbox":[{"id":"a","row":1}],"version":1,"state":1}`, row, errDown},
		{`{"version":1,"state":1,"window":{"ids":["a"],"outputs":[1]}}`, nil, errDown},
	} {
		record := durable.StoredRecord{Fence: 1, Body: []byte(test.body)}
		engine := &hintedEngine{record: record, rows: test.rows, through: noFault, confirmErr: errDown}
		config := outbox.Config{Window: strings.Count(test.body, "window")}
		_, err := counter(config).Provide(outbox.OnEngine[int](engine)).Call(t.Context(), "k", []string{"a"})
		assert.ErrorIs(t, err, test.want)
	}
}
