package sqlite_test

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/mishap"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

func TestLogsOnAFullDisk(t *testing.T) {
	t.Parallel()
	slow(t)
	disk, err := mishap.DiskFor(t, t.TempDir())
	if err != nil {
		t.Skip(err)
	}

	storetest.LogsOnAFullDisk(t, open(t, filepath.Join(disk.Dir, "file"), sqlite.Config{}).Kind("test"), disk)
}

// From some moment on, every sync of a process fails. The process must learn from Submit that only a restart helps.
// After the restart, the input that had no answer counts once.
func TestSubmitReportsErrStoppedAfterAFailedSync(t *testing.T) {
	t.Parallel()
	slow(t)
	path := newFile(t)

	process := assert.Value(mishap.Start(child(t, "count until stopped", path), "counter: "))
	defer process.Kill()
	assert.Must(t, process.Await(10, storetest.Patience))

	_, err := process.HarmSyncs(mishap.Fail, filepath.Join(t.TempDir(), "syncs"))
	if errors.Is(err, mishap.ErrUnable) {
		t.Skip(err)
	}
	assert.Must(t, err)
	storetest.Until(t, "ErrStopped", func() bool { return slices.Contains(process.Lines(), "stopped") })
	acknowledged := len(process.Kill()) - 1

	lanes := countingLanes(open(t, path, sqlite.Config{}))
	defer lanes.Close(t.Context())
	for _, n := range []int{acknowledged, acknowledged + 1, acknowledged + 2} {
		outcome, err := lanes.Submit(t.Context(), strconv.Itoa(n))
		assert.Must(t, err)
		assert.Equal(t, outcome.Result, n)
	}
}

// childCountUntilStopped submits the IDs 1, 2 and so on, each until it succeeds, and prints a line for each success.
func childCountUntilStopped(ctx context.Context, args []string) error {
	db, err := sqlite.Open(ctx, args[0], sqlite.Config{})
	if err != nil {
		return err
	}
	lanes := countingLanes(db)

	for n := 1; ; {
		_, err := lanes.Submit(ctx, strconv.Itoa(n))
		if isStopped(err) {
			fmt.Println("counter: stopped")
			return nil
		}
		if err == nil {
			fmt.Println("counter:", n)
			n++
		}
	}
}

// countingLanes appends IDs to one log. The result of an ID is the length of the log after it.
func countingLanes(db *sqlite.DB) *ferry.Ferry[string, string, projected.Outcome[*backends.Error, int]] {
	type store = *durable.LogStore[string, int, string, int]

	count := func(n int, _ string, _ int64) (next, entry, result int, accepted bool) {
		return n + 1, n + 1, n + 1, true
	}
	counted := func(at backends.At[string, int]) int { return at.Entry }
	view := projected.Tail("view", func(_ store, _ context.Context, _ string, entries []backends.At[string, int]) []error {
		return make([]error, len(entries))
	})
	write := projected.OnLogs(func(id string) string { return id }, count, counted, schedule.Recurs(3), view)

	logs := durable.NewLog[string, int, string, int](db.Kind("test"))
	return ferry.PerKey(ferry.Config{Values: ferry.NoValues}, func(string) string { return "k" }, write.Provide(logs).Call)
}
