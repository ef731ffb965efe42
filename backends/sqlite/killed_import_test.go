package sqlite_test

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/internal/assert"
)

const (
	importChunk = 20_000 // commands per SubmitAll
	importKeys  = 100
)

var importCommands = flag.Int("import-commands", 3*importChunk, "the `number` of commands in TestAKilledImportCountsEachCommandOnce")

var totals = goferry.Define("totals",
	func(_, units int64) ([]int64, error) { return []int64{units}, nil },
	func(total, units int64) int64 { return total + units })

func importRequest(i int) goferry.Request[int64] {
	return goferry.Request[int64]{Key: fmt.Sprint("k", i%importKeys), ID: fmt.Sprint("r", i), Command: int64(i % 997)}
}

// childImport submits args[1] commands in chunks, and prints how many are stored after each chunk. It keeps no
// checkpoint: after a restart, the IDs identify the commands that are already stored.
func childImport(ctx context.Context, args []string) error {
	commands, err := strconv.Atoi(args[1])
	if err != nil {
		return err
	}
	db, err := sqlite.Open(ctx, args[0], sqlite.Config{})
	if err != nil {
		return err
	}
	service, err := goferry.Open(ctx, db, totals)
	if err != nil {
		return err
	}

	for stored := 0; stored < commands; {
		requests := make([]goferry.Request[int64], min(importChunk, commands-stored))
		for i := range requests {
			requests[i] = importRequest(stored + i)
		}

		_, errs := service.SubmitAll(ctx, requests)
		if err := errors.Join(errs...); err != nil {
			return err
		}
		stored += len(requests)
		fmt.Println(stored)
	}
	return errors.Join(service.Close(ctx), db.Close())
}

// killImport starts an import, and kills it once it has reported so many stored commands.
func killImport(t *testing.T, stored int, args ...string) {
	t.Helper()
	cmd := child(t, "import", args...)
	cmd.Stderr = os.Stderr
	progress := bufio.NewScanner(assert.Value(cmd.StdoutPipe()))
	assert.Must(t, cmd.Start())

	for progress.Scan() {
		if progress.Text() == strconv.Itoa(stored) {
			break
		}
	}
	_ = cmd.Process.Kill()
	_ = cmd.Wait()

	if cmd.ProcessState.Exited() {
		t.Fatalf("the import ended before it was killed: %v", cmd.ProcessState)
	}
}

func TestAKilledImportCountsEachCommandOnce(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("slow: runs without -short")
	}
	path, commands := filepath.Join(t.TempDir(), "totals.db"), *importCommands
	aThird := max(1, commands/3/importChunk) * importChunk

	killImport(t, aThird, path, strconv.Itoa(commands))
	output(t, child(t, "import", path, strconv.Itoa(commands)))

	want := map[string]int64{}
	for i := range commands {
		request := importRequest(i)
		want[request.Key] += request.Command
	}

	ctx := t.Context()
	db := assert.Value(sqlite.Open(ctx, path, sqlite.Config{}))
	defer db.Close()
	service := assert.Value(goferry.Open(ctx, db, totals))
	defer service.Close(ctx)

	got := map[string]int64{}
	for key, err := range service.Keys(ctx) {
		assert.Must(t, err)
		got[key], _, err = service.State(ctx, key)
		assert.Must(t, err)
	}
	assert.DeepEqual(t, got, want)
}
