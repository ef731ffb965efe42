package mongodb_test

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/mongodb"
	"github.com/goferry/goferry/backends/mongodb/mongotest"
	"github.com/goferry/goferry/internal/assert"
)

func (h *handle) wantRejected(t *testing.T, want error, remedy string) {
	t.Helper()
	migrateErr := mongodb.Migrate(t.Context(), h.database, mongodb.Config{})
	_, err := mongodb.Open(t.Context(), h.database, mongodb.Config{})
	if !errors.Is(err, want) || migrateErr == nil || !strings.Contains(migrateErr.Error(), remedy) {
		t.Errorf("got %v and %v, want %v and %q", err, migrateErr, want, remedy)
	}
}

func TestUnsuitableCollections(t *testing.T) {
	t.Parallel()
	for remedy, setup := range map[string]string{
		"upgrade goferry":   `{"insert": "goferry", "documents": [{"_id": "!format", "k": "!format", "version": 2}]}`,
		"Config.Collection": `{"insert": "goferry", "documents": [{"mine": 1}]}`,
		"collation":         `{"create": "goferry", "collation": {"locale": "en", "strength": 1}}`,
	} {
		h := connect(t, replicaSet.URI(""), newName())
		command(t, h.database, "%s", setup)
		h.wantRejected(t, mongodb.ErrSchema, remedy)
	}
}

func TestStandaloneIsRejected(t *testing.T) {
	t.Parallel()
	free, err := net.Listen("tcp", "127.0.0.1:0")
	assert.Must(t, errors.Join(err, free.Close()))
	server := exec.CommandContext(t.Context(), "mongod", "--bind_ip=127.0.0.1", fmt.Sprint("--port=", free.Addr().(*net.TCPAddr).Port),
		"--nounixsocket", "--dbpath="+t.TempDir(), "--wiredTigerCacheSizeGB=0.25")
	assert.Must(t, server.Start())
	t.Cleanup(func() { server.Wait() })
	connect(t, fmt.Sprint("mongodb://", free.Addr(), "/?serverSelectionTimeoutMS=180000"), newName()).wantRejected(t, mongodb.ErrUnsafe, "--replSet")
}

func TestUnjournaledMajorityIsRejected(t *testing.T) {
	t.Parallel()
	unjournaled(t, startCluster(t, mongotest.Config{}))
}

// runWith puts scripts on the PATH that change the arguments of programs. The test cannot be parallel.
func runWith(t *testing.T, args string, programs ...string) {
	dir := t.TempDir()
	for _, name := range programs {
		program, err := exec.LookPath(name)
		assert.Must(t, errors.Join(err, os.WriteFile(dir+"/"+name, fmt.Appendf(nil, "#!/usr/bin/env bash\nexec %q %s\n", program, args), 0o755)))
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
}

func TestShardedUnjournaledIsRejected(t *testing.T) {
	runWith(t, `"${@/TestCommands=1/TestCommands=0}"`, "mongod") // With test commands, a shard allows unjournaled transactions.
	unjournaled(t, startCluster(t, mongotest.Config{Shards: 1}))
}

func unjournaled(t *testing.T, c *mongotest.Cluster) {
	h := newDB(t, c)
	admin := adminOf(c.Members(0)[0])
	config := command(t, admin, `{"replSetGetConfig": 1}`).Lookup("config").String()
	command(t, admin, `{"replSetReconfig": %s, "force": true}`, strings.Replace(config, `JournalDefault": true`, `JournalDefault": false`, 1))
	h.wantRejected(t, mongodb.ErrUnsafe, "writeConcernMajorityJournalDefault")
}

func TestMigrateOpenClose(t *testing.T) {
	t.Parallel()
	migrateOpenClose(t, replicaSet)
}

func migrateOpenClose(t *testing.T, c *mongotest.Cluster) {
	h := connect(t, c.URI(""), newName())
	_, err := mongodb.Open(t.Context(), h.database, mongodb.Config{})
	assert.ErrorIs(t, err, mongodb.ErrSchema)
	var all sync.WaitGroup
	for range 4 {
		all.Go(func() { assert.NoError(t, mongodb.Migrate(t.Context(), h.database, mongodb.Config{})) })
	}
	all.Wait()
	log := h.open(t).add(t, "k", 1)
	assert.Must(t, errors.Join(mongodb.Migrate(t.Context(), h.database, mongodb.Config{}), h.Close()))
	_, commitErr := h.extend(t.Context(), "k", log, 1)
	_, readErr := h.logs.ReadLog(t.Context(), "k", nil)
	for _, err := range []error{commitErr, readErr, h.logs.Register(t.Context(), "v")} {
		assert.ErrorIs(t, err, backends.ErrRefused)
		assert.ErrorIs(t, err, mongodb.ErrClosed)
	}
}

var newFixture = flag.String("fixture", "", "write the fixture of a new release to this `file`")

// What a release stored must read like the same history written by this build, and stay writable.
func TestFormat1(t *testing.T) {
	t.Parallel()
	if *newFixture != "" {
		h := newDB(t, replicaSet)
		writeHistory(t, h)
		writeService(t, h)
		dump(t, h, *newFixture)
	}
	for _, path := range []string{"testdata/format1.jsonl", "testdata/c609059.jsonl"} {
		fresh, old := newDB(t, replicaSet), restored(t, path)
		writeHistory(t, fresh)
		for range 2 {
			if got, want := describe(t, old), describe(t, fresh); got != want {
				t.Errorf("%s: got\n%swant\n%s", path, got, want)
			}
			for _, h := range []*handle{old, fresh} {
				h.add(t, fixtureKey, 1)
				assert.Must(t, h.logs.Register(t.Context(), "unfinished"))
				assert.Must(t, h.Kind("test").Put(t.Context(), fixtureKey, []durable.StoredRow{{ID: "next", Body: []byte{}}}))
			}
		}
	}
}

// restored opens a database with the documents of a dump.
func restored(t *testing.T, path string) *handle {
	h := newDB(t, replicaSet)
	fixture, err := os.ReadFile(path)
	assert.Must(t, err)
	command(t, h.database, `{"delete": "goferry", "deletes": [{"q": {}, "limit": 0}]}`)
	command(t, h.database, `{"insert": "goferry", "documents": [%s]}`, bytes.ReplaceAll(bytes.TrimSpace(fixture), []byte("\n"), []byte(",")))
	assert.Must(t, mongodb.Migrate(t.Context(), h.database, mongodb.Config{}))
	return h
}

const fixtureKey = "a/é !\xff"

func writeHistory(t *testing.T, h *handle) {
	ctx, e := t.Context(), h.Kind("test")
	record, err := e.Commit(ctx, fixtureKey, 0, durable.StoredRecord{Behind: true, Body: []byte("body")})
	assert.Must(t, errors.Join(err,
		e.(durable.Copier).PutView(ctx, fixtureKey, record.Fence, []byte("view")),
		e.Put(ctx, fixtureKey, []durable.StoredRow{{ID: "z", Body: []byte("1")}, {ID: "a/b", Body: []byte{}}}),
		e.Refuse(ctx, fixtureKey, record.Fence, `{"tries":2}`, true),
		e.Register(ctx, "my view")))
	h.add(t, fixtureKey, 3)
	parked := backends.Refusal{Since: time.UnixMilli(42), Tries: 2, Cause: "no", Parked: true}
	_, err = e.MoveMark(ctx, fixtureKey, h.add(t, fixtureKey, 3).Marks[0],
		backends.Move{Shown: 5, Stall: "down", Left: []backends.Left{{Pos: 3, Refusal: parked}, {Pos: 4}}})
	_, _, trimErr := e.TrimLog(ctx, fixtureKey, 2)
	assert.Must(t, errors.Join(err, trimErr, e.(durable.KeyRegistrar).RegisterKey(ctx, "absent", "unfinished")))
}

func describe(t *testing.T, h *handle) (text string) {
	ctx, e := t.Context(), h.Kind("test")
	add := func(value any, err error) {
		assert.Must(t, err)
		text += fmt.Sprintf("%+v\n", value)
	}
	addKeys := func(keys []string, _ string, err error) { add(keys, err) }
	record, err := e.Read(ctx, fixtureKey)
	record.Fence = min(record.Fence, 1)
	add(record, err)
	add(e.View(ctx, fixtureKey))
	add(e.Rows(ctx, fixtureKey))
	addKeys(e.List(ctx, durable.ParkedKeys, ""))
	log, err := e.ReadLog(ctx, fixtureKey, []string{"e0", "e4"})
	log.Fence = min(log.Fence, 1)
	for i, m := range log.Marks {
		log.Marks[i].Fence = min(m.Fence, 1)
	}
	add(log, err)
	add(e.Entries(ctx, fixtureKey, 0, 9))
	add(e.Left(ctx, fixtureKey, "my view"))
	addKeys(e.ListBehind(ctx, "my view", false, ""))
	lag, err := e.LagOf(ctx, "unfinished")
	add(lag.Entries, err)
	return text
}

func dump(t *testing.T, h *handle, path string) {
	cursor, err := h.database.Collection("goferry").Find(t.Context(), bson.M{})
	assert.Must(t, err)
	var lines []byte
	for cursor.Next(t.Context()) {
		lines = fmt.Appendln(lines, cursor.Current)
	}
	assert.Must(t, errors.Join(cursor.Err(), os.WriteFile(path, lines, 0o644)))
}
