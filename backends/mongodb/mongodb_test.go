package mongodb_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/event"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.uber.org/goleak"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/mongodb"
	"github.com/goferry/goferry/backends/mongodb/mongotest"
	"github.com/goferry/goferry/internal/assert"
)

// replicaSet has one member. It serves the tests that need no cluster of their own.
var replicaSet *mongotest.Cluster

func TestMain(m *testing.M) {
	if uri, ok := os.LookupEnv(writerEnv); ok {
		writeForever(uri)
	}
	var err error
	if replicaSet, err = mongotest.Start(context.Background(), mongotest.Config{}); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	flag.Set("rapid.checks", "4")  // Every step of a model makes dozens of requests.
	flag.Set("test.parallel", "4") // Tests mostly wait for the journal.
	status := m.Run()
	if err := errors.Join(replicaSet.Close(), retry(func() error { return goleak.Find() })); err != nil && status == 0 {
		fmt.Fprintln(os.Stderr, err)
		status = 1
	}
	os.Exit(status)
}

func startCluster(t *testing.T, config mongotest.Config) *mongotest.Cluster {
	t.Helper()
	c, err := mongotest.Start(t.Context(), config)
	assert.Must(t, err)
	t.Cleanup(func() { assert.Must(t, c.Close()) })
	return c
}

// handle is a DB with its own client, whose application name is that of the database.
type handle struct {
	*mongodb.DB
	database *mongo.Database
	logs     durable.TxEngine
	status   *mongo.Database // For serverStatus, if the client may not run it.

	mu      sync.Mutex
	counts  map[string]int                   // Guarded by mu. By command.
	writing map[string]bool                  // Guarded by mu. The transactions that have written.
	hook    func(*event.CommandStartedEvent) // Guarded by mu. It runs before a command is sent.
}

var databases atomic.Int64

func newName() string { return fmt.Sprint("test", databases.Add(1)) }

func connect(t testing.TB, uri, name string, opts ...*options.ClientOptions) *handle {
	t.Helper()
	h := &handle{counts: map[string]int{}, writing: map[string]bool{}}
	client, err := mongo.Connect(append(opts, options.Client().ApplyURI(uri).SetAppName(name).SetMonitor(&event.CommandMonitor{Started: h.started}))...)
	assert.Must(t, err)
	t.Cleanup(func() { client.Disconnect(t.Context()) })
	h.database = client.Database(name)
	return h
}

func (h *handle) open(t testing.TB) *handle {
	t.Helper()
	var err error
	h.DB, err = mongodb.Open(t.Context(), h.database, mongodb.Config{})
	assert.Must(t, err)
	t.Cleanup(func() { assert.Must(t, h.Close()) })
	h.logs = h.Kind("test").(durable.TxEngine)
	return h
}

func newDB(t testing.TB, c *mongotest.Cluster, opts ...*options.ClientOptions) *handle {
	t.Helper()
	h := connect(t, c.URI(""), newName(), opts...)
	assert.Must(t, mongodb.Migrate(t.Context(), h.database, mongodb.Config{}))
	return h.open(t)
}

// another opens the same database as a second process would.
func (h *handle) another(t *testing.T, c *mongotest.Cluster) *handle {
	return connect(t, c.URI(""), h.database.Name()).open(t)
}

// started renames to "confirm" the commit of a transaction that only reads, or reserves a key.
func (h *handle) started(_ context.Context, e *event.CommandStartedEvent) {
	h.mu.Lock()
	if id := fmt.Sprint(e.Command.Lookup("lsid").Value, e.Command.Lookup("txnNumber").Value); e.CommandName == "update" || e.CommandName == "delete" {
		h.writing[id] = true
	} else if e.CommandName == "commitTransaction" && !h.writing[id] {
		e.CommandName = "confirm"
	}
	h.counts[e.CommandName]++
	hook := h.hook
	h.mu.Unlock()
	if hook != nil {
		hook(e)
	}
}

func (h *handle) onCommand(hook func(*event.CommandStartedEvent)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.hook = hook
}

// before runs do once, just before the nth command of this name from now on.
func (h *handle) before(n int64, name string, do func()) {
	var seen atomic.Int64
	h.onCommand(func(e *event.CommandStartedEvent) {
		if e.CommandName == name && seen.Add(1) == n {
			do()
		}
	})
}

func (h *handle) count(command string) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.counts[command]
}

func entries(from, to int64) (all []durable.StoredEntry) {
	for pos := from; pos < to; pos++ {
		all = append(all, durable.StoredEntry{Pos: pos, ID: fmt.Sprint("e", pos), Body: fmt.Append(nil, pos)})
	}
	return all
}

func (h *handle) read(t testing.TB, key string) durable.StoredLog {
	t.Helper()
	log, err := h.logs.ReadLog(t.Context(), key, nil)
	assert.Must(t, err)
	return log
}

// extend commits n more entries to log, and returns the result.
func (h *handle) extend(ctx context.Context, key string, log durable.StoredLog, n int64) (_ durable.StoredLog, err error) {
	log.Fence, log.Marks, err = h.logs.CommitLog(ctx, key, log.Fence, []byte("0"), entries(log.Len, log.Len+n))
	log.Len += n
	return log, err
}

func (h *handle) add(t testing.TB, key string, n int64) durable.StoredLog {
	t.Helper()
	log, err := h.extend(t.Context(), key, h.read(t, key), n)
	assert.Must(t, err)
	return log
}

func (h *handle) wantLag(t *testing.T, view string, pending, entries int64) {
	t.Helper()
	lag, err := h.logs.LagOf(t.Context(), view)
	if lag.Age = 0; err != nil || lag != (backends.Lag{Pending: pending, Entries: entries}) {
		t.Errorf("got %+v, %v, want %d keys with %d entries pending", lag, err, pending, entries)
	}
}

// command runs a command that is given as extended JSON.
func command(t testing.TB, database *mongo.Database, format string, args ...any) bson.Raw {
	t.Helper()
	var cmd bson.D
	assert.Must(t, bson.UnmarshalExtJSON(fmt.Appendf(nil, format, args...), false, &cmd))
	reply, err := database.RunCommand(t.Context(), cmd).Raw()
	assert.Must(t, err)
	return reply
}

func (h *handle) admin() *mongo.Database { return h.database.Client().Database("admin") }

func adminOf(s *mongotest.Server) *mongo.Database { return s.Client().Database("admin") }
