package storetest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
)

// KeyLedger is a [Ledger] that can register a view for one key.
type KeyLedger interface {
	Ledger
	RegisterKey(ctx context.Context, key, view string) error
}

// RegistersKeys checks stores that register a view key by key. open returns an empty one.
func RegistersKeys(t *testing.T, open func() KeyLedger) {
	for name, check := range map[string]func(*testing.T, KeyLedger){
		"own key only":             ownKeyOnly,
		"unfinished registration":  unfinishedRegistration,
		"concurrent registrations": concurrentRegistrations,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			check(t, open())
		})
	}
}

// createLogs returns the sorted keys of n new logs, each with the entries 1, 2 and 3.
func createLogs(t *testing.T, s Ledger, n int) (keys []string) {
	t.Helper()
	for i := range n {
		keys = append(keys, fmt.Sprintf("k%02d", i))
		mustPost(t, s, keys[i], LedgerLog{}, 1, 2, 3)
	}
	return keys
}

func mustRegisterKey(t *testing.T, s KeyLedger, key, view string) {
	t.Helper()
	if err := s.RegisterKey(t.Context(), key, view); err != nil {
		t.Fatalf("register %s for %s: got %v, want success", view, key, err)
	}
}

// ownKeyOnly: each call creates one checkpoint, and a sweeper's listing creates the rest.
func ownKeyOnly(t *testing.T, s KeyLedger) {
	keys := createLogs(t, s, 20)
	write := pipeline[Ledger](s, tailOf("rows", func(ledgerRows) error { return nil }))
	for call, key := range keys[:2] {
		wantProjected(t, write, key, 1, inputs(4)...)
		checkpoints := 0
		for _, key := range keys {
			checkpoints += len(mustRead(t, s, key).Marks)
		}
		if checkpoints != call+1 {
			t.Errorf("got %d checkpoints after %d calls, want one per call", checkpoints, call+1)
		}
	}
	if got := collect(t, s.Behind(t.Context(), "rows")); !slices.Equal(got, keys[2:]) {
		t.Errorf("got the pending keys %v, want %v", got, keys[2:])
	}
}

// unfinishedRegistration: logs that have no checkpoint yet are pending and keep their entries.
func unfinishedRegistration(t *testing.T, s KeyLedger) {
	ctx, keys := t.Context(), createLogs(t, s, 3)
	assert.Must(t, assert.Err(s.Trim(ctx, keys[0], 1)))
	mustRegisterKey(t, s, "absent", "rows")
	mustRegisterKey(t, s, keys[0], "rows")
	mark := wantCheckpoint(t, s, keys[0], 1, 0, false)
	if mark.First != 1 || !mark.Behind {
		t.Errorf("a trimmed log: got %+v, want it pending from offset 1", mark)
	}
	mark = mustMove(t, s, keys[0], mark, 3)
	mustRegisterKey(t, s, keys[0], "rows")
	if again := wantCheckpoint(t, s, keys[0], 3, 0, false); again != mark {
		t.Errorf("registered again: got %+v, want %+v", again, mark)
	}
	wantMark(t, mustPost(t, s, "new", LedgerLog{}, 1), "rows", 0, true)
	if first, err := s.Trim(ctx, keys[1], 2); first != 0 || !errors.Is(err, backends.ErrHeldUp) {
		t.Errorf("trim without a checkpoint: got %d, %v, want 0 and ErrHeldUp", first, err)
	}
	wantProgress(t, s, "rows", 3, 4)
	if lag, err := s.Lag(ctx, "rows"); err != nil || lag.Pending != 3 || lag.Entries != 7 {
		t.Errorf("got %+v, %v, want 3 pending keys with 7 entries", lag, err)
	}

	mustRegisterKey(t, s, keys[0], "dropped")
	assert.Must(t, s.Drop(ctx, "dropped"))
	if got := collect(t, s.Behind(ctx, "dropped")); len(got) > 0 {
		t.Errorf("a dropped view: got the pending keys %v, want none", got)
	}
}

// concurrentRegistrations: no registration replaces a checkpoint that another has created.
func concurrentRegistrations(t *testing.T, s KeyLedger) {
	keys := createLogs(t, s, 12)
	write := pipeline[Ledger](s, tailOf("rows", func(ledgerRows) error { return nil }))
	var calls sync.WaitGroup
	for _, key := range keys {
		calls.Go(func() { wantProjected(t, write, key, 1, inputs(4)...) })
	}
	assert.NoError(t, s.Register(t.Context(), "rows"))
	calls.Wait()
	wantProgress(t, s, "rows", 0, int64(len(keys)))
}
