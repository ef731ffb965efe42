package mongodb_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/goferry/goferry/backends/mongodb"
	"github.com/goferry/goferry/backends/mongodb/mongotest"
	"github.com/goferry/goferry/internal/assert"
)

func TestDumpThatIsRestoredInPart(t *testing.T) { brokenRestore(t, replicaSet) }

// brokenRestore lets mongorestore fail after 60 % of a dump, and then restores all of it.
func brokenRestore(t *testing.T, c *mongotest.Cluster) {
	source, target := newDB(t, c), connect(t, c.URI(""), newName())
	for key := range 50 {
		source.add(t, fmt.Sprint(key), 200)
	}

	whole, part := filepath.Join(t.TempDir(), "whole"), filepath.Join(t.TempDir(), "part")
	tool(t, "mongodump", "--uri="+c.URI(""), "--db="+source.database.Name(), "--archive="+whole)
	archive, err := os.ReadFile(whole)
	assert.Must(t, err)
	assert.Must(t, os.WriteFile(part, archive[:len(archive)*6/10], 0o600))

	args := []string{"--uri=" + c.URI(""), "--nsFrom=" + source.database.Name() + ".*", "--nsTo=" + target.database.Name() + ".*"}
	if exec.CommandContext(t.Context(), "mongorestore", append(args, "--archive="+part)...).Run() == nil {
		t.Fatal("mongorestore accepted a part of the archive")
	}

	// The dump of several shards has the format document anywhere.
	want := mongodb.ErrSchema
	if command(t, target.database, `{"count": "goferry", "query": {"_id": "!format"}}`).Lookup("n").AsInt64() == 1 {
		want = mongodb.ErrUnsafe
	}
	target.wantRejected(t, want, "restore again")

	assert.Must(t, target.database.Drop(t.Context()))
	tool(t, "mongorestore", append(args, "--archive="+whole)...)
	assert.Must(t, mongodb.Migrate(t.Context(), target.database, mongodb.Config{}))
	assert.Equal(t, target.open(t).read(t, "49").Len, 200)

	droppedIndex(t, target)
}

func TestDroppedIndex(t *testing.T) {
	t.Parallel()
	droppedIndex(t, newDB(t, replicaSet))
}

// droppedIndex drops the index under the running h, and creates it as docs/restoring.md says.
func droppedIndex(t *testing.T, h *handle) {
	assert.Must(t, h.database.Collection("goferry").Indexes().DropOne(t.Context(), "tags"))
	h.add(t, "k", 1)

	h.wantRejected(t, mongodb.ErrUnsafe, `lacks the index "tags"`)
	_, _, err := h.logs.ListLogs(t.Context(), "")
	assert.ErrorIs(t, err, mongodb.ErrUnsafe)

	command(t, h.database, `{"createIndexes": "goferry", "writeConcern": {"w": "majority"}, "indexes": [
		{"key": {"tags": 1, "_id": 1}, "name": "tags", "partialFilterExpression": {"tags": {"$exists": true}}}]}`)
	_, _, err = h.logs.ListLogs(t.Context(), "")
	assert.Must(t, err)

	db, err := mongodb.Open(t.Context(), h.database, mongodb.Config{})
	assert.Must(t, err)
	assert.Must(t, db.Close())
}
