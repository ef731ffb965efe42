package memory_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/memory"
)

// Laws UniqueFences, UniqueIDs, DenseOffsets, MonotonicCheckpoints, DiscoverableBacklog,
// EveryViewTracked, RecordedSkips, SafeTrimming and AtomicDeletion: see storetest.Logs.
func TestLogs(t *testing.T) {
	t.Parallel()
	storetest.Logs(t, func() storetest.Ledger { return memory.NewLogOf[storetest.Ledger]() })
	storetest.RegistersKeys(t, func() storetest.KeyLedger { return memory.NewLogOf[storetest.Ledger]() })
}

// A view that was registered late is behind from then on, and each view has its own lag.
func TestLateViewIsBehind(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		logs := memory.NewLog[string, int, string, int]()
		early := logs.Register(ctx, "early")
		read := backends.Log[int, string, int]{}
		stored, err := logs.Commit(ctx, "k", read, read.Append("1", 1, 1))
		_, moved := logs.Move(ctx, "k", stored.Marks[0], backends.Move{Shown: 1})
		time.Sleep(time.Hour)
		late := logs.Register(ctx, "late")
		if err := errors.Join(early, err, moved, late); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		for view, want := range map[string]backends.Lag{"early": {}, "late": {Pending: 1, Entries: 1, Age: time.Minute}} {
			lag, err := logs.Lag(ctx, view)
			behind, of, failed := logs.Progress(ctx, view)
			if err != nil || failed != nil || lag != want || behind != want.Pending || of != 1 {
				t.Errorf("%s: got %+v, %v, and %d of %d behind, %v, want %+v", view, lag, err, behind, of, failed, want)
			}
		}
	})
}
