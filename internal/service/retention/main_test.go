package retention_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/pace"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/memengine"
	"github.com/goferry/goferry/internal/service/retention"
	"github.com/goferry/goferry/schedule"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	// shop is the service that has the policy.
	shop = "shop"

	// The policy, unless a test changes it, and the time between its passes.
	keepEntries = time.Hour
	keepIDs     = 3 * time.Hour
	interval    = keepEntries / 8

	// tick is the resolution of stored times.
	tick = time.Microsecond
	// Ages at which an entry is trimmed, and at which its ID is forgotten too.
	expired = 2 * time.Hour
	ancient = 100 * time.Hour
)

var errBroken = errors.New("broken")

// database has a memory engine for each namespace. Its methods set up and inspect logs, unseen by any process.
type database struct {
	*testing.T

	mu      sync.Mutex
	engines map[string]memengine.Engine // guarded by mu
}

// run runs test in virtual time, on an empty database.
func run(t *testing.T, test func(db *database)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { test(&database{T: t, engines: map[string]memengine.Engine{}}) })
}

// runCase is run as a subtest.
func runCase(t *testing.T, name string, test func(db *database)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { run(t, test) })
}

// runWithEachListing runs test with summaries, and with an engine that can only list keys.
func runWithEachListing(t *testing.T, name string, test func(db *database, p *process)) {
	t.Helper()
	runCase(t, name+"/summaries", func(db *database) { test(db, db.process()) })
	runCase(t, name+"/keys", func(db *database) { test(db, db.process().withoutSummaries()) })
}

func (db *database) engine(namespace string) memengine.Engine {
	db.mu.Lock()
	defer db.mu.Unlock()

	if _, ok := db.engines[namespace]; !ok {
		db.engines[namespace] = memengine.New()
	}
	return db.engines[namespace]
}

func (db *database) store(namespace string) *durable.LogStore[string, envelope.Head, string, *envelope.Entry] {
	return durable.NewLogWith(db.engine(namespace), envelope.Codecs())
}

func (db *database) read(namespace, key string) envelope.Log {
	log, err := db.store(namespace).Read(db.Context(), key)
	assert.Must(db, err)
	return log
}

// commit appends an entry that was written age ago.
func (db *database) commit(namespace, key, id string, age time.Duration, head envelope.Head) {
	log := db.read(namespace, key)
	head.State = cmp.Or(head.State, envelope.ZeroState)
	next := log.Append(id, &envelope.Entry{Time: time.Now().Add(-age).UnixMicro()}, head)
	assert.Must(db, assert.Err(db.store(namespace).Commit(db.Context(), key, log, next)))
}

// add appends an entry to a key of the shop.
func (db *database) add(key, id string, age time.Duration) {
	db.commit(shop, key, id, age, envelope.Head{})
}

// fill appends entries of these ages to a key of the shop. Their IDs are their offsets.
func (db *database) fill(key string, ages ...time.Duration) {
	log := db.read(shop, key)
	next := log
	for _, age := range ages {
		entry := &envelope.Entry{Time: time.Now().Add(-age).UnixMicro()}
		next = next.Append(fmt.Sprint(next.Len), entry, envelope.Head{State: envelope.ZeroState})
	}
	assert.Must(db, assert.Err(db.store(shop).Commit(db.Context(), key, log, next)))
}

// fillKeys gives n keys one entry to trim, and returns them in order.
func (db *database) fillKeys(n int) (keys []string) {
	for i := range n {
		keys = append(keys, fmt.Sprintf("k%03d", i))
		db.fill(keys[i], ancient, 0)
	}
	return keys
}

func (db *database) register(namespace string, views ...string) {
	for _, view := range views {
		assert.Must(db, db.store(namespace).Register(db.Context(), view))
	}
}

// advance moves the checkpoint of view to an offset.
func (db *database) advance(namespace, key, view string, offset int64) {
	mark, _ := db.read(namespace, key).Mark(view)
	assert.Must(db, assert.Err(db.store(namespace).Move(db.Context(), key, mark, backends.Move{Shown: offset})))
}

// trim trims as an operator does, which leaves IDs without a time.
func (db *database) trim(namespace, key string, before int64) {
	assert.Must(db, assert.Err(db.store(namespace).Trim(db.Context(), key, before)))
}

func (db *database) purge(namespace, key string) {
	assert.Must(db, db.store(namespace).Delete(db.Context(), key, db.read(namespace, key)))
}

// ids returns the IDs that a key of the shop still recognizes, with parentheses around those of trimmed entries.
func (db *database) ids(key string) string { return db.idsIn(shop, key) }

func (db *database) idsIn(namespace, key string) string {
	var ids []string
	for from := int64(0); ; {
		rows, err := db.engine(namespace).Identities(db.Context(), key, from, db.read(namespace, key).Len)
		assert.Must(db, err)
		if len(rows) == 0 {
			return strings.Join(ids, " ")
		}

		for _, row := range rows {
			if row.Trimmed {
				row.ID = "(" + row.ID + ")"
			}
			ids, from = append(ids, row.ID), row.Pos+1
		}
	}
}

// call is a call of a worker to the database, or to its service.
type call struct {
	ctx                context.Context
	namespace, op, key string
	size               int64 // of a range of offsets
	at                 time.Time
}

// is reports whether c is this operation on the logs of the shop.
func (c call) is(op string) bool { return c.namespace == shop && c.op == op }

// saves reports whether c stores the progress.
func (c call) saves() bool { return c.namespace == retention.Namespace && c.op == "commit" }

// hang waits until the worker gives up on c.
func (c call) hang() error {
	<-c.ctx.Done()
	return c.ctx.Err()
}

// lockedText is a log that a test may read while its worker runs.
type lockedText struct {
	mu   sync.Mutex
	text strings.Builder // guarded by mu
}

func (l *lockedText) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(line)
}

func (l *lockedText) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// process is a worker whose calls are recorded.
type process struct {
	*retention.Worker
	db *database

	// before runs before each call, which fails with its error.
	before func(call) error
	// pageSize is the number of keys in a page of a listing.
	pageSize int
	// clockAhead is how far the clock of the database is ahead.
	clockAhead time.Duration

	logged lockedText
	cancel func()

	mu    sync.Mutex
	calls []call // guarded by mu; since the last start
}

func (db *database) process() *process {
	p := &process{db: db, pageSize: 1000, cancel: func() {}}
	p.heal()
	p.Worker = &retention.Worker{
		Name: shop, Entries: keepEntries, IDs: keepIDs, Pace: pace.New(1_000_000), Retry: schedule.Once(),
		Data: p.logs(shop), Control: p.logs(retention.Namespace), Clock: p,
		Logger: slog.New(slog.NewTextHandler(&p.logged, nil)),
		Secure: func(ctx context.Context, key string, _ envelope.Log) error {
			return p.enter(ctx, shop, "secure", key, 0)
		},
		DropPrevious: func(ctx context.Context, key string, before int64) error {
			return p.enter(ctx, shop, "drop previous", key, before)
		},
		Open:   func(namespace string) envelope.Store { return p.logs(namespace).Store },
		AnyLog: p.anyLog,
	}
	return p
}

func (p *process) logs(namespace string) retention.Logs {
	e := engine{p.db.engine(namespace), p, namespace}
	return retention.Logs{Engine: e, Store: durable.NewLogWith(e, envelope.Codecs())}
}

func (p *process) withoutSummaries() *process {
	p.Data.Engine = struct{ durable.Expirer }{p.Data.Engine}
	return p
}

// removing makes p remove the keys that it examines, unless their names begin with "open".
func (p *process) removing(senders ...string) *process {
	p.Senders = func(ctx context.Context) ([]string, error) { return senders, p.enter(ctx, shop, "senders", "", 0) }
	p.Remove = func(ctx context.Context, key string, log envelope.Log) error {
		err := p.enter(ctx, shop, "remove", key, 0)
		if err != nil || strings.HasPrefix(key, "open") {
			return err
		}
		return p.db.store(shop).Delete(ctx, key, log)
	}
	return p
}

func (p *process) anyLog(ctx context.Context, namespace string) (envelope.Log, error) {
	if err := p.enter(ctx, namespace, "any log", "", 0); err != nil {
		return envelope.Log{}, err
	}
	for key, err := range p.db.store(namespace).Keys(ctx) {
		return p.db.read(namespace, key), err
	}
	return envelope.Log{}, nil
}

// Now implements [durable.Clock].
func (p *process) Now(ctx context.Context) (time.Time, error) {
	now := time.Now().Add(p.clockAhead)
	return now, p.enter(ctx, retention.Namespace, "now", "", 0)
}

func (p *process) enter(ctx context.Context, namespace, op, key string, size int64) error {
	c := call{ctx, namespace, op, key, size, time.Now()}
	p.mu.Lock()
	p.calls = append(p.calls, c)
	spinning := len(p.calls) == 20_000
	p.mu.Unlock()

	if spinning {
		p.db.Error("the worker makes calls without end")
		p.cancel()
	}
	return p.before(c)
}

// heal lets all calls succeed.
func (p *process) heal() { p.before = func(call) error { return nil } }

// on runs do before each call of op on a key of the shop.
func (p *process) on(op, key string, do func(call) error) {
	p.before = func(c call) error {
		if c.is(op) && c.key == key {
			return do(c)
		}
		return nil
	}
}

// once runs change before the first call of op on a key of the shop.
func (p *process) once(op, key string, change func()) {
	change = sync.OnceFunc(change)
	p.on(op, key, func(call) error {
		change()
		return nil
	})
}

func fail(call) error { return errBroken }

// start runs the worker until stop is called or the test ends. It returns when the worker waits.
func (p *process) start() (stop func()) {
	ctx, cancel := context.WithCancel(p.db.Context())
	p.calls, p.cancel = nil, cancel

	var running sync.WaitGroup
	running.Go(func() { p.Run(ctx) })
	stop = func() {
		cancel()
		running.Wait()
	}
	p.db.Cleanup(stop)

	synctest.Wait()
	return stop
}

// pass runs the worker until it has finished the pass that is due, if there is one.
func (p *process) pass() {
	defer p.start()()

	for began := time.Now(); p.Busy(); sleep(time.Second) {
		if time.Since(began) > 20*time.Minute {
			p.db.Fatal("the pass does not end")
		}
	}
}

func (p *process) passAfter(d time.Duration) {
	time.Sleep(d)
	p.pass()
}

// sleep also lets the workers do what is due at its end.
func sleep(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// callsThat returns the matching calls since the last start.
func (p *process) callsThat(match func(call) bool) []call {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(p.calls), func(c call) bool { return !match(c) })
}

func (p *process) callsOf(op string) []call {
	return p.callsThat(func(c call) bool { return c.is(op) })
}

// keysOf returns the sorted keys of the calls of op. Every visit begins with a "read".
func (p *process) keysOf(op string) string {
	var keys []string
	for _, c := range p.callsOf(op) {
		keys = append(keys, c.key)
	}
	slices.Sort(keys)
	return strings.Join(keys, " ")
}

// opsOn returns the calls for a key of the shop, in order.
func (p *process) opsOn(key string) string {
	var ops []string
	for _, c := range p.callsThat(func(c call) bool { return c.namespace == shop && c.key == key }) {
		ops = append(ops, c.op)
	}
	return strings.Join(ops, ", ")
}

// health returns the text of the error of Health, or "".
func (p *process) health() string {
	if err := p.Health(p.db.Context(), 0); err != nil {
		return err.Error()
	}
	return ""
}

// skipped is what Health says after a pass in which one key has failed.
func skipped(key, cause string) string {
	return fmt.Sprintf("the last pass has skipped 1 keys, such as %q: %s", key, cause)
}

// engine reports its calls to a process, and lists keys in pages.
type engine struct {
	memengine.Engine
	p         *process
	namespace string
}

func (e engine) ReadLog(ctx context.Context, key string, ids []string) (durable.StoredLog, error) {
	if err := e.p.enter(ctx, e.namespace, "read", key, 0); err != nil {
		return durable.StoredLog{}, err
	}
	return e.Engine.ReadLog(ctx, key, ids)
}

func (e engine) ReadMarks(ctx context.Context, key string) (durable.StoredLog, error) {
	if err := e.p.enter(ctx, e.namespace, "marks", key, 0); err != nil {
		return durable.StoredLog{}, err
	}
	return e.Engine.ReadMarks(ctx, key)
}

func (e engine) CommitLog(ctx context.Context, key string, fence backends.Fence, state []byte, added []durable.StoredEntry) (backends.Fence, []backends.Mark, error) {
	if err := e.p.enter(ctx, e.namespace, "commit", key, 0); err != nil {
		return 0, nil, err
	}
	return e.Engine.CommitLog(ctx, key, fence, state, added)
}

// Entries returns rows even with an error, as does Identities. The worker must not use them.
func (e engine) Entries(ctx context.Context, key string, from, to int64) ([]durable.StoredEntry, error) {
	fault := e.p.enter(ctx, e.namespace, "entries", key, to-from)
	rows, err := e.Engine.Entries(ctx, key, from, to)
	return rows, cmp.Or(fault, err)
}

func (e engine) Identities(ctx context.Context, key string, from, to int64) ([]durable.StoredEntry, error) {
	fault := e.p.enter(ctx, e.namespace, "ids", key, to-from)
	rows, err := e.Engine.Identities(ctx, key, from, to)
	return rows, cmp.Or(fault, err)
}

func (e engine) ExpireLog(ctx context.Context, key string, rows []durable.StoredEntry) (string, error) {
	if err := e.p.enter(ctx, e.namespace, "expire", key, int64(len(rows))); err != nil {
		return "", err
	}
	return e.Engine.ExpireLog(ctx, key, rows)
}

func (e engine) ListBehind(ctx context.Context, view string, parked bool, from string) ([]string, string, error) {
	if err := e.p.enter(ctx, e.namespace, "behind", view, 0); err != nil {
		return nil, "", err
	}
	keys, next, err := e.Engine.ListBehind(ctx, view, parked, from)
	slices.Sort(keys)
	return keys, next, err
}

func (e engine) ListLogs(ctx context.Context, from string) (keys []string, next string, err error) {
	logs, next, err := e.ListSummaries(ctx, from)
	for _, log := range logs {
		keys = append(keys, log.Key)
	}
	return keys, next, err
}

// ListSummaries uses the quoted first key of a page as its cursor.
func (e engine) ListSummaries(ctx context.Context, from string) (logs []durable.LogSummary, next string, err error) {
	if err := e.p.enter(ctx, e.namespace, "list", from, 0); err != nil {
		return nil, "", err
	}
	first, _ := strconv.Unquote(from)
	logs, _, err = e.Engine.ListSummaries(ctx, "")
	logs = slices.DeleteFunc(logs, func(log durable.LogSummary) bool { return log.Key < first })

	if size := e.p.pageSize; len(logs) > size {
		return logs[:size], strconv.Quote(logs[size].Key), err
	}
	return logs, "", err
}
