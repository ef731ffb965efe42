package s3_test

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/released"
	"github.com/goferry/goferry/internal/testenv/seaweed"
)

// oldCounter is a process of testdata/counter, built with the previous release.
type oldCounter struct {
	commands io.Writer
	answers  io.Reader
}

func startOldCounter(t *testing.T, address, prefix string) oldCounter {
	program := released.Build(t, released.Previous, "backends/s3", assert.Value(filepath.Abs("testdata/counter/main.go")))

	cmd := exec.CommandContext(t.Context(), program, endpointOf(address), plainBucket, prefix, "k")
	cmd.Env = []string{"ACCESS_KEY=" + seaweed.AccessKey, "SECRET_KEY=" + seaweed.SecretKey}
	cmd.Stderr = os.Stderr
	old := oldCounter{assert.Value(cmd.StdinPipe()), assert.Value(cmd.StdoutPipe())}

	assert.Must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // The end of the test's context has killed it.
	return old
}

func (c oldCounter) ask(t *testing.T, command string) (answer int) {
	t.Helper()
	assert.Must(t, assert.Err(fmt.Fprintln(c.commands, command)))
	assert.Must(t, assert.Err(fmt.Fscanln(c.answers, &answer)))
	return answer
}

// Both releases write one key in turns, know each other's inputs, and do their chores on each other's objects.
func TestRollingDeployment(t *testing.T) {
	t.Parallel()
	ctx, address, config := t.Context(), serverAddress(t), newPrefix()

	db := open(t, serverClient(address), config).WithSegmentsOf(everyWrite)
	engine := db.Kind("test")
	today, old := openCounter(t, engine), startOldCounter(t, address, config.Prefix)

	// The old process seals a segment only after 64 KiB, which two of these IDs fill.
	id := func(n int) string { return idOf(strings.Repeat("x", 40<<10), n) }
	byTurns := func(from, to, shift int) {
		t.Helper()
		for n := from; n <= to; n++ {
			if (n+shift)/3%2 == 0 {
				assert.Equal(t, old.ask(t, id(n)), n)
			} else {
				assert.Equal(t, assert.Value(today.try("k", id(n))), n)
			}
		}
	}

	const inputs = 30
	byTurns(1, inputs, 0)
	assert.Equal(t, old.ask(t, "expire 4"), 3)
	assert.Equal(t, assert.Value(expireBelow(ctx, engine, 8)), 4)

	old.ask(t, "clean")
	assert.Equal(t, assert.Value(db.Clean(ctx)), 0)
	byTurns(8, inputs+6, 3) // Each duplicate now goes to the other release.

	assert.Must(t, engine.Delete(ctx, "k", fenceOf(t, engine, "k")))
	assert.Equal(t, old.ask(t, "clean"), 0)
	byTurns(1, 6, 0)
}
