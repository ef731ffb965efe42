package service_test

import (
	"context"
	"errors"
	"log/slog"
	"reflect"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/relay"
	"github.com/goferry/goferry/internal/testenv/arrange"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// bankName is the name of the service that the tests run.
const bankName = "bank"

var errBroken = errors.New("broken")

// account is the state of a key.
type account struct {
	Balance int
	Notes   []string `json:",omitempty"`
}

// change is both the command and the event of an account.
//
// If Peer is set, that key gets the opposite change, and this change is undone if the peer rejects it. Via names the
// route that carries it, in place of a message, and After makes it a timer.
type change struct {
	Add   int           `json:",omitempty"`
	Note  string        `json:",omitempty"`
	Peer  string        `json:",omitempty"`
	Via   string        `json:",omitempty"`
	After time.Duration `json:",omitempty"`
}

type rejection string

func (r rejection) Error() string { return string(r) }

const overdrawn rejection = "overdrawn"

// decide rejects an overdraft, fails for the note "fail", and accepts the zero change without an event.
func decide(state, command any) ([]any, error) {
	switch c := command.(change); {
	case c.Note == "fail":
		return nil, errBroken
	case state.(account).Balance+c.Add < 0:
		return nil, overdrawn
	case c == change{}:
		return nil, nil
	}
	return []any{command}, nil
}

func evolve(state, event any) any {
	a, c := state.(account), event.(change)
	a.Balance += c.Add
	if c.Note != "" {
		a.Notes = append(a.Notes, c.Note)
	}
	return a
}

// accounts returns the definition of a service without messages and views.
func accounts() service.Definition {
	return service.Definition{
		Name:        bankName,
		StateType:   reflect.TypeFor[account](),
		CommandType: reflect.TypeFor[change](),
		EventType:   reflect.TypeFor[change](),
		Decide:      decide,
		Evolve:      evolve,
		RejectionOf: func(err error) (string, bool) {
			r, ok := errors.AsType[rejection](err)
			return string(r), ok
		},
	}
}

// option changes the definition of [accounts].
type option = func(*service.Definition)

func withMessages(d *service.Definition) {
	d.Messages = func(_ string, event any) []service.Message {
		c := event.(change)
		if c.Peer == "" || c.Via != "" {
			return nil
		}

		opposite := change{Add: -c.Add}
		return []service.Message{{To: c.Peer, Command: opposite, IfRejected: []any{opposite}}}
	}
}

func withViews(views ...service.View) option {
	return func(d *service.Definition) { d.Views = append(d.Views, views...) }
}

func withVersion(version int) option {
	return func(d *service.Definition) { d.Version = version }
}

func withName(name string) option {
	return func(d *service.Definition) { d.Name = name }
}

// beforeDecide calls do with the arguments of each call of decide, which fails with its error.
func beforeDecide(do func(account, change) error) option {
	return func(d *service.Definition) {
		d.Decide = func(state, command any) ([]any, error) {
			if err := do(state.(account), command.(change)); err != nil {
				return nil, err
			}
			return decide(state, command)
		}
	}
}

// routeTo returns a route to the service destination, for the changes whose Via is name.
func routeTo(destination, name string) service.View {
	rule := func(m *service.Model, key string, row envelope.Row) (sends []service.Send, _ error) {
		changes, err := service.EventsOf[change](m, key, row)
		for _, c := range changes {
			if c.Via != name {
				continue
			}

			opposite := change{Add: -c.Add}
			send := service.Send{To: c.Peer, Command: opposite, IfRejected: []any{opposite}}
			if c.After != 0 {
				send.At = time.UnixMicro(row.Entry.Time).Add(c.After)
			}
			sends = append(sends, send)
		}
		return sends, err
	}
	return service.Route(name, destination, reflect.TypeFor[change](), rule)
}

// withRoutes adds routes from the service to itself.
func withRoutes(names ...string) option {
	return func(d *service.Definition) {
		for _, name := range names {
			d.Views = append(d.Views, routeTo(d.Name, name))
		}
	}
}

func since(start time.Time, view service.View) service.View {
	view.Since = &start
	return view
}

func withConcurrency(n int, view service.View) service.View {
	view.Concurrency = n
	return view
}

// bank is a running service.
type bank struct {
	*service.Service
	db *database
}

// tryOpen opens and starts a service, which is closed when the test ends.
func (db *database) tryOpen(options ...option) (bank, error) {
	definition := accounts()
	definition.Logger = slog.New(slog.NewTextHandler(db, nil))
	for _, apply := range options {
		apply(&definition)
	}

	s, err := service.Open(db.openContext, db.handle, definition)
	if err != nil {
		return bank{}, err
	}

	s.Start(db)
	db.Cleanup(func() { _ = s.Close(context.Background()) })
	arrange.AwaitFirstSweep()
	return bank{s, db}, nil
}

func (db *database) open(options ...option) bank {
	db.Helper()

	b, err := db.tryOpen(options...)
	assert.Must(db, err)
	return b
}

func (b bank) close() {
	b.db.Helper()
	assert.Must(b.db, b.Close(b.db.Context()))
}

func (b bank) submit(key, id string, command any) (service.Result, error) {
	return b.SubmitRequest(b.db.Context(), service.Request{Key: key, ID: id, Command: command})
}

// apply submits each command under a new ID, and lets the background work run.
func (b bank) apply(key string, commands ...any) {
	b.db.Helper()

	for _, command := range commands {
		id := "auto " + strconv.FormatInt(b.db.lastID.Add(1), 10)
		assert.Must(b.db, assert.Err(b.submit(key, id, command)))
		synctest.Wait()
	}
}

func (b bank) account(key string) account {
	b.db.Helper()

	state, _, err := b.State(b.db.Context(), key)
	assert.Must(b.db, err)
	return state.(account)
}

func (b bank) balance(key string) int {
	b.db.Helper()
	return b.account(key).Balance
}

func (b bank) trim(key string, before int64) {
	b.db.Helper()
	assert.Must(b.db, assert.Err(b.Trim(b.db.Context(), key, before)))
}

func (b bank) deliver(letters ...relay.Letter) (int, error) {
	return b.SubmitLetters(b.db.Context(), letters)
}

// added returns the stored form of a change that only adds.
func added(amount int) envelope.Value {
	return envelope.Value{Data: envelope.JSON(`{"Add":` + strconv.Itoa(amount) + `}`)}
}

// message returns a message from the key "sender", which adds amount to key.
func message(key, id string, amount int) relay.Letter {
	return relay.Letter{Message: envelope.Message{To: key, Command: added(amount)}, ID: "goferry:" + id, From: "sender"}
}

// routed returns the command of a route, which adds amount to key.
func routed(key, id string, amount int) relay.Letter {
	letter := message(key, "route:bank:"+id, amount)
	letter.Service = bankName
	return letter
}

// refund returns the reply to a routed command, which adds amount to key.
func refund(key, id string, amount int, cause envelope.Cause) relay.Letter {
	letter := message(key, "route:bank:"+id+envelope.ReplySuffix, 0)
	letter.Message = envelope.Message{To: key, Compensation: []envelope.Value{added(amount)}, Cause: cause}
	return letter
}

// sleep also lets the services do what is due at its end.
func sleep(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// background starts do, and lets it run until it blocks. The channel gets its result.
func background(do func() error) chan error {
	done := make(chan error, 1)
	go func() { done <- do() }()
	synctest.Wait()
	return done
}

// ferryError returns the [ferry.Error] in err.
func ferryError(t assert.T, err error) *ferry.Error {
	found, ok := errors.AsType[*ferry.Error](err)
	if !ok {
		t.Helper()
		t.Fatalf("got error %v, want a ferry.Error", err)
	}
	return found
}
