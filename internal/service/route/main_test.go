package route_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/facts"
	"github.com/goferry/goferry/internal/service/memengine"
	"github.com/goferry/goferry/internal/service/relay"
	"github.com/goferry/goferry/internal/service/route"
	"github.com/goferry/goferry/schedule"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// sender is the key whose entries send commands.
const sender = "order"

var (
	errBroken = errors.New("broken")
	errAway   = &backends.Error{Class: backends.ErrRefused, Err: errors.New("the database is away")}

	accepted = []envelope.Value{{Data: `"accepted"`}}
	rejected = []envelope.Value{{Data: `"rejected"`}}
)

// database has a memory engine for each namespace.
type database struct {
	*testing.T

	mu      sync.Mutex
	engines map[string]memengine.Engine // guarded by mu
	before  func(call) error            // guarded by mu; nil if all calls succeed
}

// call is a call of a router to the database.
type call struct {
	ctx                context.Context
	namespace, op, key string
}

// run runs test in virtual time, on an empty database.
func run(t *testing.T, test func(db *database)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { test(newDatabase(t)) })
}

// runCase is run as a subtest.
func runCase(t *testing.T, name string, test func(db *database)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { run(t, test) })
}

func newDatabase(t *testing.T) *database {
	return &database{T: t, engines: map[string]memengine.Engine{}}
}

// sleep also lets the routers do what is due at its end.
func sleep(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func hang(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

func (db *database) engine(namespace string) memengine.Engine {
	db.mu.Lock()
	defer db.mu.Unlock()

	if _, ok := db.engines[namespace]; !ok {
		db.engines[namespace] = memengine.New()
	}
	return db.engines[namespace]
}

// logs returns the logs of a namespace without faults.
func (db *database) logs(namespace string) *route.Logs {
	return durable.NewLogWith(db.engine(namespace), envelope.Codecs())
}

func (db *database) open(namespace string) (envelope.Store, *route.Logs) {
	logs := durable.NewLogWith(engine{db.engine(namespace), db, namespace}, envelope.Codecs())
	return logs, logs
}

// on runs do before each call of op in a namespace, which fails with its error.
func (db *database) on(namespace, op string, do func(call) error) {
	db.mu.Lock()
	defer db.mu.Unlock()

	db.before = func(c call) error {
		if c.namespace == namespace && c.op == op {
			return do(c)
		}
		return nil
	}
}

func (db *database) heal() { db.on("", "", nil) }

func (db *database) enter(c call) error {
	db.mu.Lock()
	before := db.before
	db.mu.Unlock()

	if before == nil {
		return nil
	}
	return before(c)
}

func (db *database) read(namespace, key string) envelope.Log {
	log, err := db.logs(namespace).Read(db.Context(), key)
	assert.Must(db, err)
	return log
}

func (db *database) rows(namespace, key string) (rows []envelope.Row) {
	for row, err := range db.logs(namespace).Entries(db.Context(), key, 0, db.read(namespace, key).Len) {
		assert.Must(db, err)
		rows = append(rows, row)
	}
	return rows
}

func (db *database) commit(namespace, key, id string, entry *envelope.Entry, head envelope.Head) {
	log := db.read(namespace, key)
	assert.Must(db, assert.Err(db.logs(namespace).Commit(db.Context(), key, log, log.Append(id, entry, head))))
}

// engine lets a test delay or fail the calls of a router.
type engine struct {
	memengine.Engine
	db        *database
	namespace string
}

func (e engine) ReadLog(ctx context.Context, key string, ids []string) (durable.StoredLog, error) {
	if err := e.db.enter(call{ctx, e.namespace, "read", key}); err != nil {
		return durable.StoredLog{}, err
	}
	return e.Engine.ReadLog(ctx, key, ids)
}

func (e engine) CommitLog(ctx context.Context, key string, fence backends.Fence, state []byte, added []durable.StoredEntry) (backends.Fence, []backends.Mark, error) {
	if err := e.db.enter(call{ctx, e.namespace, "commit", key}); err != nil {
		return 0, nil, err
	}
	return e.Engine.CommitLog(ctx, key, fence, state, added)
}

func (e engine) ListLogs(ctx context.Context, from string) ([]string, string, error) {
	if err := e.db.enter(call{ctx, e.namespace, "list", ""}); err != nil {
		return nil, "", err
	}
	return e.Engine.ListLogs(ctx, from)
}

func (e engine) ListBehind(ctx context.Context, view string, parked bool, from string) ([]string, string, error) {
	if err := e.db.enter(call{ctx, e.namespace, "behind", view}); err != nil {
		return nil, "", err
	}
	return e.Engine.ListBehind(ctx, view, parked, from)
}

func (e engine) DeleteLog(ctx context.Context, key string, fence backends.Fence) error {
	if err := e.db.enter(call{ctx, e.namespace, "delete", key}); err != nil {
		return err
	}
	return e.Engine.DeleteLog(ctx, key, fence)
}

// service is a router whose commands are strings. It records the letters that it gets, and rejects
// the command "refuse".
type service struct {
	*route.Router
	db *database

	// before runs before each letter, which fails with its error.
	before func(context.Context, relay.Letter) error

	mu      sync.Mutex
	letters []relay.Letter // guarded by mu
}

func (db *database) service(name string) *service {
	s := &service{db: db, before: func(context.Context, relay.Letter) error { return nil }}
	s.Router = &route.Router{
		DB: db, Name: name, Open: db.open, Retry: schedule.Once(), Submit: s.submit,
		LastDrop: func(context.Context, string) (facts.Drop, error) { return facts.Drop{}, nil },
		Starting: func() bool { return false },
		Commands: reflect.TypeFor[string](),
		Encode:   func(command any) (envelope.Value, error) { return encode(name, command) },
		EncodeAny: func(command any) (envelope.Value, error) {
			return encode(route.TypeName(reflect.TypeOf(command)), command)
		},
	}
	return s
}

func encode(variant string, command any) (envelope.Value, error) {
	data, err := json.Marshal(command)
	return envelope.Value{Type: variant, Data: envelope.JSON(data)}, err
}

func (s *service) submit(ctx context.Context, letters []relay.Letter) (int, error) {
	for i, letter := range letters {
		if err := s.before(ctx, letter); err != nil {
			return i, err
		}
		letters[i].Rejected = letter.Command.Data == `"refuse"`

		s.mu.Lock()
		if !slices.ContainsFunc(s.letters, func(l relay.Letter) bool { return l.ID == letter.ID }) {
			s.letters = append(s.letters, letter)
		}
		s.mu.Unlock()
	}
	return len(letters), nil
}

// got returns the commands and the events of the replies that s has applied, in order.
func (s *service) got() string {
	s.mu.Lock()
	defer s.mu.Unlock()

	var all []string
	for _, letter := range s.letters {
		all = append(all, textOf(letter))
	}
	return strings.Join(all, " ")
}

func textOf(letter relay.Letter) string {
	data := letter.Command.Data
	for _, event := range letter.Compensation {
		data += event.Data
	}
	return strings.Trim(string(data), `"`)
}

// start makes s a destination until stop is called or the test ends.
func (s *service) start(also ...func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(s.db.Context())
	var running sync.WaitGroup
	running.Go(s.Start(ctx))
	for _, work := range also {
		running.Go(func() { work(ctx) })
	}

	stop = func() {
		cancel()
		running.Wait()
	}
	s.db.Cleanup(stop)

	synctest.Wait()
	return stop
}

// started returns a running service without routes.
func (db *database) started(name string) *service {
	s := db.service(name)
	s.start()
	return s
}

// outlet is a route of a service, whose deliveries the test runs one by one.
type outlet struct {
	route.Route
	from *service
	view envelope.View

	// sends and err are what the rule returns.
	sends []route.Send
	err   error
}

func (s *service) route(name, to string) *outlet {
	o := &outlet{from: s}
	o.Route = route.Route{Name: name, Service: to, Commands: reflect.TypeFor[string]()}
	o.Rule = func(string, envelope.Row) ([]route.Send, error) { return o.sends, o.err }
	s.Routes = append(s.Routes, o.Route)

	_, o.view = s.Deliver(s.db.logs(s.Name), o.Route)
	assert.Must(s.db, o.view.Register(s.db.logs(s.Name), s.db.Context()))
	return o
}

// newRow returns the next row of the sender.
func (s *service) newRow() envelope.Row {
	offset := s.db.read(s.Name, sender).Len
	return envelope.Row{Pos: offset, ID: fmt.Sprint("request ", offset), Entry: &envelope.Entry{Time: time.Now().UnixMicro()}}
}

func (s *service) commit(row envelope.Row) envelope.Row {
	s.db.commit(s.Name, sender, row.ID, row.Entry, envelope.Head{State: envelope.ZeroState})
	return row
}

// send commits an entry that stores sends.
func (o *outlet) send(sends ...route.Send) envelope.Row {
	row := o.from.newRow()
	o.sends = sends
	assert.Must(o.from.db, o.from.Stamp(sender, row))
	o.sends = nil
	return o.from.commit(row)
}

// deliver makes one attempt to deliver the entries of the sender.
func (o *outlet) deliver() error {
	db := o.from.db
	return assert.Err(o.view.Project(db.logs(o.from.Name), db.Context(), sender, db.read(o.from.Name, sender)))
}

func (o *outlet) mark() backends.Mark {
	mark, _ := o.from.db.read(o.from.Name, sender).Mark(o.view.Name)
	return mark
}

// answered returns a command whose sender wants either reply.
func answered(to, command string) route.Send {
	return route.Send{To: to, Command: command, IfAccepted: accepted, IfRejected: rejected}
}
