package facts_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/facts"
	"github.com/goferry/goferry/internal/service/memengine"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var errAway = errors.New("the database is away")

// store keeps facts in memory, and lets a test fail or disturb its calls.
type store struct {
	*durable.LogStore[string, envelope.Head, string, *envelope.Entry]

	readErr, commitErr error
	beforeCommit       func()
	commits            int
}

func newStore() *store {
	return &store{LogStore: durable.NewLogWith(memengine.New(), envelope.Codecs()), beforeCommit: func() {}}
}

func (s *store) Read(ctx context.Context, key string) (envelope.Log, error) {
	if s.readErr != nil {
		return envelope.Log{}, s.readErr
	}
	return s.LogStore.Read(ctx, key)
}

func (s *store) Commit(ctx context.Context, key string, read, next envelope.Log) (envelope.Log, error) {
	s.commits++
	s.beforeCommit()

	if s.commitErr != nil {
		return envelope.Log{}, s.commitErr
	}
	return s.LogStore.Commit(ctx, key, read, next)
}

func (s *store) stateOf(t *testing.T, key string) envelope.JSON {
	t.Helper()

	log, err := s.Read(t.Context(), key)
	assert.Must(t, err)
	return log.State.State
}

func (s *store) resume(t *testing.T, view string) facts.Drop {
	t.Helper()

	drop, err := facts.Resume(t.Context(), s, view)
	assert.Must(t, err)
	return drop
}

func (s *store) wasDropped(t *testing.T, view string) bool {
	t.Helper()

	dropped, err := facts.WasDropped(t.Context(), s, view)
	assert.Must(t, err)
	return dropped
}

func ago(d time.Duration) int64 { return time.Now().Add(-d).UnixMicro() }

func TestTheCutoffIsTheEarlierOfTheDropAndTheReturn(t *testing.T) {
	assert.Equal(t, facts.Drop{At: 10, Resumed: 20}.Cutoff(), 10)
	assert.Equal(t, facts.Drop{At: 20, Resumed: 10}.Cutoff(), 10)
}

func TestARouteThatWasNeverDroppedHasNoFact(t *testing.T) {
	s := newStore()
	assert.Must(t, facts.NoteDrop(t.Context(), s, "other"))

	assert.Equal(t, s.wasDropped(t, "pay"), false)
	assert.Equal(t, s.resume(t, "pay"), facts.Drop{})
	assert.Equal(t, s.commits, 1)
}

func TestOnlyTheFirstReturnAfterADropIsRecorded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore()
		assert.Must(t, facts.NoteDrop(t.Context(), s, "pay"))
		assert.Equal(t, s.wasDropped(t, "pay"), true)

		time.Sleep(2 * time.Hour)
		want := facts.Drop{At: ago(2 * time.Hour), Resumed: ago(30 * time.Minute)}
		assert.Equal(t, s.resume(t, "pay"), want)

		time.Sleep(time.Hour)
		assert.Equal(t, s.resume(t, "pay"), want)
		assert.Equal(t, s.wasDropped(t, "pay"), true)
		assert.Equal(t, s.commits, 2)
	})
}

func TestASecondDropReplacesBothTimes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore()
		assert.Must(t, facts.NoteDrop(t.Context(), s, "pay"))
		s.resume(t, "pay")

		time.Sleep(time.Hour)
		assert.Must(t, facts.NoteDrop(t.Context(), s, "pay"))

		time.Sleep(time.Minute)
		assert.Equal(t, s.resume(t, "pay"), facts.Drop{At: ago(time.Minute), Resumed: ago(30 * time.Minute)})
	})
}

func TestEachSenderIsRecordedOnceAndListedWithoutOtherFacts(t *testing.T) {
	s := newStore()
	for _, service := range []string{"orders", "refunds", "orders"} {
		assert.Must(t, facts.NoteSender(t.Context(), s, service))
	}
	assert.Equal(t, s.commits, 2)

	assert.Must(t, facts.NoteDrop(t.Context(), s, "pay"))
	assert.Must(t, facts.NoteRemovals(t.Context(), s))

	senders, err := facts.Senders(s.Keys(t.Context()))
	assert.Must(t, err)
	slices.Sort(senders)
	assert.EqualSlices(t, senders, []string{"orders", "refunds"})
}

func TestAFailedListingGivesNoSenders(t *testing.T) {
	senders, err := facts.Senders(func(yield func(string, error) bool) {
		_ = yield("goferry:sender:orders", nil) && yield("", errAway)
	})

	assert.ErrorIs(t, err, errAway)
	assert.Equal(t, len(senders), 0)
}

func TestRemovalsAreRecordedOnce(t *testing.T) {
	s := newStore()

	for _, want := range []bool{false, true, true} {
		removes, err := facts.Removes(t.Context(), s)
		assert.Must(t, err)
		assert.Equal(t, removes, want)

		assert.Must(t, facts.NoteRemovals(t.Context(), s))
	}
	assert.Equal(t, s.commits, 1)
}

func TestTheStoredKeysAndValues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore()
		assert.Must(t, facts.NoteSender(t.Context(), s, "orders"))
		assert.Must(t, facts.NoteRemovals(t.Context(), s))
		assert.Must(t, facts.NoteDrop(t.Context(), s, "pay"))

		assert.Equal(t, s.stateOf(t, "goferry:sender:orders"), "true")
		assert.Equal(t, s.stateOf(t, "goferry:removes"), "true")
		assert.Equal(t, s.stateOf(t, "goferry:dropped:pay"), `{"at":946684800000000}`)

		s.resume(t, "pay")
		assert.Equal(t, s.stateOf(t, "goferry:dropped:pay"), `{"at":946684800000000,"resumed":946683000000000}`)

		var ids []string
		for row, err := range s.Entries(t.Context(), "goferry:dropped:pay", 0, 2) {
			assert.Must(t, err)
			assert.Equal(t, row.Entry.Time, ago(0))
			ids = append(ids, row.ID)
		}
		assert.EqualSlices(t, ids, []string{"0", "1"})
	})
}

func TestAFailedReadIsReturnedAndNothingIsWritten(t *testing.T) {
	ctx, s := t.Context(), newStore()
	s.readErr = errAway

	assert.ErrorIs(t, facts.NoteDrop(ctx, s, "pay"), errAway)
	assert.ErrorIs(t, facts.NoteSender(ctx, s, "orders"), errAway)
	assert.ErrorIs(t, facts.NoteRemovals(ctx, s), errAway)
	assert.ErrorIs(t, assert.Err(facts.Resume(ctx, s, "pay")), errAway)
	assert.ErrorIs(t, assert.Err(facts.WasDropped(ctx, s, "pay")), errAway)
	assert.ErrorIs(t, assert.Err(facts.Removes(ctx, s)), errAway)
	assert.Equal(t, s.commits, 0)
}

func TestAFailedCommitIsReturnedAndNotRepeated(t *testing.T) {
	ctx, s := t.Context(), newStore()
	assert.Must(t, facts.NoteDrop(ctx, s, "pay"))
	s.commits = 0
	s.commitErr = errAway

	assert.ErrorIs(t, facts.NoteDrop(ctx, s, "ship"), errAway)
	assert.ErrorIs(t, facts.NoteSender(ctx, s, "orders"), errAway)
	assert.ErrorIs(t, facts.NoteRemovals(ctx, s), errAway)
	assert.ErrorIs(t, assert.Err(facts.Resume(ctx, s, "pay")), errAway)
	assert.Equal(t, s.commits, 4)
}

func TestAReturnDoesNotOverwriteAConcurrentDrop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore()
		assert.Must(t, facts.NoteDrop(t.Context(), s, "pay"))

		time.Sleep(time.Second)
		s.beforeCommit = func() { assert.Must(t, facts.NoteDrop(t.Context(), s.LogStore, "pay")) }

		assert.ErrorIs(t, assert.Err(facts.Resume(t.Context(), s, "pay")), backends.ErrConflict)
		assert.Equal(t, s.stateOf(t, "goferry:dropped:pay"), `{"at":946684801000000}`)
	})
}

func TestAFactThatCannotBeDecodedIsAnErrorAndStays(t *testing.T) {
	ctx, s := t.Context(), newStore()
	var empty envelope.Log
	damaged := empty.Append("0", &envelope.Entry{}, envelope.Head{State: `"damaged"`})
	assert.Must(t, assert.Err(s.Commit(ctx, "goferry:dropped:pay", empty, damaged)))

	assert.Equal(t, assert.Err(facts.WasDropped(ctx, s, "pay")) != nil, true)
	assert.Equal(t, facts.NoteDrop(ctx, s, "pay") != nil, true)
	assert.Equal(t, s.stateOf(t, "goferry:dropped:pay"), `"damaged"`)
}
