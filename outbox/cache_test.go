package outbox_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/bundled"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
)

var cached = outbox.Config{CacheBytes: 1 << 20}

// checkingEngine is a hintedEngine on which a batch can skip its read. It also lists its reads, and the attempts to
// join a round, all of which fail.
type checkingEngine struct {
	hintedEngine
	unreadErr error // The result of CommitUnread.
	smallPool bool
}

func newCheckingEngine() *checkingEngine {
	return &checkingEngine{hintedEngine: hintedEngine{through: noFault}}
}

func (e *checkingEngine) Traits() bundled.Traits { return bundled.Traits{HasRounds: !e.smallPool} }

func (e *checkingEngine) JoinRound(context.Context, string, []string, bool, time.Duration) bundled.Place[durable.StoredRow] {
	e.calls = append(e.calls, "join")
	return nil
}

func (e *checkingEngine) ReadWithRows(context.Context, string, []string) (durable.StoredRecord, []durable.StoredRow, error) {
	e.calls = append(e.calls, "read")
	return e.record, e.rows, nil
}

func (e *checkingEngine) FindRows(context.Context, string, []string) ([]durable.StoredRow, error) {
	return e.rows, nil
}

func (e *checkingEngine) CommitUnread(_ context.Context, _ string, fence backends.Fence, _ []byte, _ []durable.StoredRow) (backends.Fence, error) {
	e.calls = append(e.calls, "unread")
	return fence + 1, e.unreadErr
}

// takeCalls returns the calls since the last takeCalls.
func (e *checkingEngine) takeCalls() string {
	calls := strings.Join(e.calls, " ")
	e.calls = nil
	return calls
}

func TestGuessesAreChecked_AFailedOneLeadsToARead(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		result, want error
		calls        string
	}{
		"a conflict":         {result: &backends.Error{Class: backends.ErrConflict}, calls: "unread join read through"},
		"a lock":             {result: refusal(errDown), calls: "unread join read through"},
		"a bad row":          {result: refusal(backends.ErrInvalid), calls: "unread join read through"},
		"a throttle":         {result: refusal(pauseError{}), want: pauseError{}, calls: "unread"},
		"an unknown outcome": {result: errDown, want: backends.ErrUnknown, calls: "unread"},
	} {
		t.Run(name, func(t *testing.T) {
			engine := newCheckingEngine()
			engine.unreadErr = test.result
			call := counter(cached).Provide(outbox.OnEngine[int](engine)).Call
			assert.Value(call(t.Context(), "k", []string{"a"}))
			engine.takeCalls()

			assert.ErrorIs(t, assert.Err(call(t.Context(), "k", []string{"b"})), test.want)
			assert.Equal(t, engine.takeCalls(), test.calls)

			assert.Value(call(t.Context(), "k", []string{"b"}))
			assert.Equal(t, engine.takeCalls(), "join read through")
		})
	}
}

func TestAnotherWriterSuspendsTheGuessesOfAllKeys(t *testing.T) {
	t.Parallel()
	write, engine := counter(cached), newStoringEngine()
	ours, theirs := outbox.OnEngine[int](engine), outbox.OnEngine[int](engine)
	submit := func(store *outbox.Store[int], key, id string) {
		assert.Must(t, assert.Err(write.Provide(store).Call(t.Context(), key, []string{id})))
	}
	guesses := func() bool {
		_, ok := write.Fold.Guess(ours, "own", nil)
		return ok
	}

	submit(ours, "own", "a")
	submit(ours, "shared", "a")
	submit(theirs, "shared", "b")
	submit(ours, "shared", "c")

	for n := range 8 {
		assert.Equal(t, guesses(), false)
		submit(ours, "own", fmt.Sprint(n))
	}
	assert.Equal(t, guesses(), true)
}

func TestOnlyAStoreThatChecksHasGuesses(t *testing.T) {
	t.Parallel()
	write := counter(cached)
	for _, table := range []outbox.Table[int]{
		outbox.InMemory[int](),
		outbox.OnEngine[int](&hintedEngine{through: noFault}),
		outbox.OnEngine[int](outboxtest.InTwoWrites(newCheckingEngine())),
	} {
		assert.Value(write.Provide(table).Call(t.Context(), "k", []string{"a"}))
		_, ok := write.Fold.Guess(table, "k", nil)
		assert.Equal(t, ok, false)
	}
}

func TestCachedStatesShareNoMemoryWithCallers(t *testing.T) {
	t.Parallel()
	step := func(_ []string, m memo) (next []string, row memo, rejection error) {
		shared := []string{m.ID}
		return shared, memo{Tags: shared}, nil
	}
	write := outbox.New(memo.id, step, cached)
	store := outbox.OnEngine[memo](newCheckingEngine())

	outcomes := assert.Value(write.Provide(store).Call(t.Context(), "k", []memo{{ID: "a"}}))
	outcomes[0].Result.Row.Tags[0] = "modified"

	record, _ := write.Fold.Guess(store, "k", nil)
	assert.EqualSlices(t, record.State, []string{"a"})
}

func TestCacheBytesBoundsKeysAndStates(t *testing.T) {
	t.Parallel()
	const keys, keyBytes, stateBytes = 700, 2000, 2000
	step := func(string, Payment) (string, Receipt, error) { return strings.Repeat("s", stateBytes), Receipt{}, nil }
	write := outbox.New(Payment.Ident, step, cached)
	store := outbox.OnEngine[Receipt](newCheckingEngine())

	key := func(n int) string { return fmt.Sprintf("%0*d", keyBytes, n) }
	for n := range keys {
		assert.Value(write.Provide(store).Call(t.Context(), key(n), []Payment{{ID: "a"}}))
	}

	kept := 0
	for n := range keys {
		if _, ok := write.Fold.Guess(store, key(n), nil); ok {
			kept += keyBytes + stateBytes
		}
	}
	if kept > cached.CacheBytes || kept < cached.CacheBytes/3 {
		t.Errorf("the cache has %d bytes, and its bound is %d", kept, cached.CacheBytes)
	}
}
