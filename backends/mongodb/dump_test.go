package mongodb_test

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/mongodb"
	"github.com/goferry/goferry/backends/mongodb/mongotest"
	"github.com/goferry/goferry/internal/assert"
)

// These tests follow the procedures in docs/restoring.md.

func tool(t *testing.T, name string, args ...string) {
	t.Helper()
	if out, err := exec.CommandContext(t.Context(), name, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s, from conda-forge's mongo-tools: %v\n%s", name, err, out)
	}
}

func openRestored(t *testing.T, c *mongotest.Cluster, name string) *handle {
	h := connect(t, c.URI(""), name)
	assert.Must(t, mongodb.Migrate(t.Context(), h.database, mongodb.Config{}))
	resumeService(t, h.open(t))
	return h
}

func TestDumpUnderWrites(t *testing.T) {
	source, target, ctx := startCluster(t, mongotest.Config{}), startCluster(t, mongotest.Config{}), t.Context()
	h, archive := newDB(t, source), "--archive="+filepath.Join(t.TempDir(), "dump")
	writeService(t, h)
	d := goferry.Define("busy", func(_ int64, p payment) ([]payment, error) { return []payment{p}, nil }, func(n int64, p payment) int64 { return n + p.Cents })
	s := h.serve(t, d)
	pay(t, s, "k", "0", payment{Cents: 1}, nil)
	writing, stop := context.WithCancel(ctx)
	var writer sync.WaitGroup
	writer.Go(func() {
		for n := 1; writing.Err() == nil; n++ {
			pay(t, s, "k", fmt.Sprint(n), payment{Cents: 1}, nil)
		}
	})
	func() {
		defer writer.Wait()
		defer stop()
		tool(t, "mongodump", "--uri="+source.URI(""), "--oplog", archive)
	}()
	tool(t, "mongorestore", "--uri="+target.URI(""), "--oplogReplay", archive)

	// The head, the entries and the IDs are of one moment: the last ID is known, and the next is not.
	s = openRestored(t, target, h.database.Name()).serve(t, d)
	balance, next, stateErr := s.State(ctx, "k")
	last, lastErr := s.Submit(ctx, "k", fmt.Sprint(next-1), payment{Cents: 1})
	added, err := s.Submit(ctx, "k", fmt.Sprint(next), payment{Cents: 1})
	assert.Must(t, errors.Join(stateErr, lastErr, err))
	if balance != next || last.Offset != next-1 || added.Offset != next {
		t.Errorf("got a balance of %d after %d entries, the last at %d and a new one at %d", balance, next, last.Offset, added.Offset)
	}
}

// dumpShards restores a stopped service under another name, which Migrate must shard again.
func dumpShards(t *testing.T, c *mongotest.Cluster) {
	h, name, archive := newDB(t, c), newName(), "--archive="+filepath.Join(t.TempDir(), "dump")
	writeService(t, h)
	tool(t, "mongodump", "--uri="+c.URI(""), "--db="+h.database.Name(), archive)
	tool(t, "mongorestore", "--uri="+c.URI(""), "--nsFrom="+h.database.Name()+".*", "--nsTo="+name+".*", archive)
	if stats := command(t, openRestored(t, c, name).database, `{"collStats": "goferry"}`); !stats.Lookup("sharded").Boolean() {
		t.Error("the restored collection is not sharded")
	}
}
