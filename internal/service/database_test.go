package service_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/erase"
	"github.com/goferry/goferry/internal/service/memengine"
	"github.com/goferry/goferry/internal/service/route"
)

var (
	errAway = errors.New("the database is away")

	// refused is a transient error, after which nothing was written.
	refused = &backends.Error{Class: backends.ErrRefused, Err: errAway}

	factsNamespace  = erase.StartsOf(bankName)
	timersNamespace = envelope.TimersOf(bankName)
)

// These are the operations of a [call].
const (
	opLookup    = "lookup" // a read with IDs, as that of a batch
	opRead      = "read"   // a read without IDs
	opMarks     = "marks"  // a read without the state
	opEntries   = "entries"
	opCommit    = "commit"
	opCommitted = "committed" // the response to a commit that has succeeded
	opMove      = "move"      // a write of a checkpoint
	opRegister  = "register"
	opList      = "list"
	opScan      = "scan" // a listing of the pending keys of a view
	opLag       = "lag"
	opScrub     = "scrub"
)

// call is a call of a service to the database. For an operation on a view, key is the name of the view.
type call struct {
	ctx                context.Context
	namespace, op, key string
}

// database has a memory engine for each namespace. It records the calls and the log output of its services.
type database struct {
	*testing.T

	// A test may replace these before it opens a service.
	handle      service.DB
	openContext context.Context
	wrap        func(engine) durable.Kind

	lastID atomic.Int64

	mu      sync.Mutex
	engines map[string]memengine.Engine // guarded by mu
	calls   []call                      // guarded by mu
	hooks   []func(call) error          // guarded by mu
	output  strings.Builder             // guarded by mu
}

// run runs test in virtual time, on an empty database.
func run(t *testing.T, test func(db *database)) {
	t.Helper()

	synctest.Test(t, func(t *testing.T) {
		db := &database{T: t, openContext: t.Context(), engines: map[string]memengine.Engine{}}
		db.handle = db
		db.wrap = func(e engine) durable.Kind { return e }
		test(db)
	})
}

// runCase is run as a subtest.
func runCase(t *testing.T, name string, test func(db *database)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { run(t, test) })
}

func (db *database) Kind(namespace string) durable.Kind {
	return db.wrap(engine{LogEngine: db.engine(namespace), db: db, namespace: namespace})
}

func (db *database) engine(namespace string) memengine.Engine {
	db.mu.Lock()
	defer db.mu.Unlock()

	if _, ok := db.engines[namespace]; !ok {
		db.engines[namespace] = memengine.New()
	}
	return db.engines[namespace]
}

// Write takes the log output of the services.
func (db *database) Write(line []byte) (int, error) {
	db.mu.Lock()
	defer db.mu.Unlock()

	return db.output.Write(line)
}

// logged returns how often the services have logged text.
func (db *database) logged(text string) int {
	db.mu.Lock()
	defer db.mu.Unlock()

	return strings.Count(db.output.String(), text)
}

// on runs do before each call of op in a namespace, which fails with its error.
func (db *database) on(namespace, op string, do func(call) error) {
	db.mu.Lock()
	defer db.mu.Unlock()

	db.hooks = append(db.hooks, func(c call) error {
		if c.namespace == namespace && c.op == op {
			return do(c)
		}
		return nil
	})
}

// once is like on, but only for the next call.
func (db *database) once(namespace, op string, do func() error) {
	var done atomic.Bool
	db.on(namespace, op, func(call) error {
		if done.Swap(true) {
			return nil
		}
		return do()
	})
}

func (db *database) fail(namespace, op string) {
	db.on(namespace, op, func(call) error { return refused })
}

func (db *database) failOnce(namespace, op string) {
	db.once(namespace, op, func() error { return refused })
}

// loseResponse makes the outcome of the bank's next commit unknown, although it succeeds.
func (db *database) loseResponse() {
	db.once(bankName, opCommitted, func() error { return &backends.Error{Class: backends.ErrUnknown, Err: errAway} })
}

// hold blocks the bank's commits to the keys that start with prefix, until release is called.
func (db *database) hold(prefix string) (release func()) {
	released := make(chan struct{})
	db.on(bankName, opCommit, func(c call) error {
		if !strings.HasPrefix(c.key, prefix) {
			return nil
		}

		select {
		case <-released:
			return nil
		case <-c.ctx.Done():
			return refused
		}
	})

	return func() {
		close(released)
		synctest.Wait()
	}
}

// heal removes all hooks.
func (db *database) heal() {
	db.mu.Lock()
	defer db.mu.Unlock()

	db.hooks = nil
}

// callsDuring returns the calls of op in a namespace that are made while do runs.
func (db *database) callsDuring(namespace, op string, do func()) []call {
	db.mu.Lock()
	db.calls = nil
	db.mu.Unlock()

	do()

	db.mu.Lock()
	defer db.mu.Unlock()

	return slices.DeleteFunc(slices.Clone(db.calls), func(c call) bool { return c.namespace != namespace || c.op != op })
}

// count returns how many calls of op on the bank's logs are made while do runs.
func (db *database) count(op string, do func()) int {
	return len(db.callsDuring(bankName, op, do))
}

// logs returns the logs of a namespace, without hooks.
func (db *database) logs(namespace string) *route.Logs {
	return durable.NewLogWith(db.engine(namespace), envelope.Codecs())
}

// log returns the stored log of one of the bank's keys.
func (db *database) log(key string) envelope.Log {
	log, err := db.logs(bankName).Read(context.Background(), key)
	assert.NoError(db, err)
	return log
}

func (db *database) rows(key string) (rows []envelope.Row) {
	for row, err := range db.logs(bankName).Entries(db.Context(), key, 0, db.log(key).Len) {
		assert.Must(db, err)
		rows = append(rows, row)
	}
	return rows
}

func (db *database) lastRow(key string) envelope.Row {
	rows := db.rows(key)
	return rows[len(rows)-1]
}

// write appends entries to key and replaces its head, as another process would.
func (db *database) write(key string, head envelope.Head, entries ...envelope.Entry) {
	read := db.log(key)
	next := read
	for _, entry := range entries {
		next = next.Append(envelope.StateID(head.Version, next.Len), &entry, head)
	}
	assert.NoError(db, assert.Err(db.logs(bankName).Commit(context.Background(), key, read, next)))
}

// purge removes the log of key with its IDs.
func (db *database) purge(key string) {
	assert.NoError(db, db.engine(bankName).DeleteLog(context.Background(), key, db.log(key).Fence))
}

// engine lets a test count, delay or fail the calls of a service.
type engine struct {
	durable.Engine // nil, because a service stores only logs
	durable.LogEngine

	db        *database
	namespace string
}

func (e engine) enter(ctx context.Context, op, key string) error {
	c := call{ctx, e.namespace, op, key}

	e.db.mu.Lock()
	e.db.calls = append(e.db.calls, c)
	hooks := e.db.hooks
	e.db.mu.Unlock()

	for _, hook := range hooks {
		if err := hook(c); err != nil {
			return err
		}
	}
	return nil
}

func (e engine) Unwrap() any { return e.LogEngine }

func (e engine) Scrub(ctx context.Context) error { return e.enter(ctx, opScrub, "") }

func (e engine) ReadLog(ctx context.Context, key string, ids []string) (durable.StoredLog, error) {
	op := opLookup
	if len(ids) == 0 {
		op = opRead
	}

	if err := e.enter(ctx, op, key); err != nil {
		return durable.StoredLog{}, err
	}
	return e.LogEngine.ReadLog(ctx, key, ids)
}

func (e engine) ReadMarks(ctx context.Context, key string) (durable.StoredLog, error) {
	if err := e.enter(ctx, opMarks, key); err != nil {
		return durable.StoredLog{}, err
	}
	return e.db.engine(e.namespace).ReadMarks(ctx, key)
}

func (e engine) Entries(ctx context.Context, key string, from, to int64) ([]durable.StoredEntry, error) {
	if err := e.enter(ctx, opEntries, key); err != nil {
		return nil, err
	}
	return e.LogEngine.Entries(ctx, key, from, to)
}

func (e engine) CommitLog(
	ctx context.Context, key string, fence backends.Fence, state []byte, added []durable.StoredEntry,
) (backends.Fence, []backends.Mark, error) {
	if err := e.enter(ctx, opCommit, key); err != nil {
		return 0, nil, err
	}

	fence, marks, err := e.LogEngine.CommitLog(ctx, key, fence, state, added)
	if err != nil {
		return 0, nil, err
	}
	return fence, marks, e.enter(ctx, opCommitted, key)
}

func (e engine) MoveMark(ctx context.Context, key string, read backends.Mark, move backends.Move) (backends.Mark, error) {
	if err := e.enter(ctx, opMove, key); err != nil {
		return backends.Mark{}, err
	}
	return e.LogEngine.MoveMark(ctx, key, read, move)
}

func (e engine) Register(ctx context.Context, view string) error {
	if err := e.enter(ctx, opRegister, view); err != nil {
		return err
	}
	return e.LogEngine.Register(ctx, view)
}

func (e engine) ListLogs(ctx context.Context, from string) ([]string, string, error) {
	if err := e.enter(ctx, opList, ""); err != nil {
		return nil, "", err
	}
	return e.LogEngine.ListLogs(ctx, from)
}

func (e engine) ListBehind(ctx context.Context, view string, parked bool, from string) ([]string, string, error) {
	if err := e.enter(ctx, opScan, view); err != nil {
		return nil, "", err
	}
	return e.LogEngine.ListBehind(ctx, view, parked, from)
}

func (e engine) LagOf(ctx context.Context, view string) (backends.Lag, error) {
	if err := e.enter(ctx, opLag, view); err != nil {
		return backends.Lag{}, err
	}
	return e.LogEngine.LagOf(ctx, view)
}

// withoutOptions returns e without the optional interfaces of an engine.
func withoutOptions(e engine) durable.Kind { return struct{ durable.Kind }{e} }
