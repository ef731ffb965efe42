package tables_test

import (
	"context"
	"errors"
	"flag"
	"os"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/backends/sheets/tables"
	"github.com/goferry/goferry/internal/assert"
)

// TestMain lowers the number of histories in the simulation unless the command line sets it.
func TestMain(m *testing.M) {
	flag.Parse()
	asked := os.Getenv("RAPID_CHECKS") != ""
	flag.Visit(func(f *flag.Flag) { asked = asked || f.Name == "rapid.checks" })
	if !asked {
		_ = flag.Set("rapid.checks", "40")
		if seed := flag.Lookup("rapid.seed").Value; seed.String() == "0" {
			_ = seed.Set("1") // So few random histories would sometimes miss a required event.
		}
	}
	goleak.VerifyTestMain(m)
}

type User struct {
	tables.Model `sheet:"Users"`
	ID           string `sheet:"id,key"`
	Name         string `sheet:"name"`
	Age          int    `sheet:"age,optional"`
}

type Order struct {
	tables.Model `sheet:"Orders"`
	Number       int     `sheet:"number,key"`
	User         string  `sheet:"user"`
	Total        float64 `sheet:"total"`
}

const queueTitle = "_typed_sheets_task_queue"

// world is one spreadsheet, in the time of a bubble.
type world struct {
	tb
	server *sheetstest.Server
	id     string
	opened *[]*sheets.Queue
}

// tb is the part of a test, or of a property, that the helpers use.
type tb interface {
	Helper()
	Errorf(format string, args ...any)
	Fatalf(format string, args ...any)
	Context() context.Context
}

// client is one process.
type client struct {
	queue  *sheets.Queue
	db     *tables.DB
	users  tables.Table[User]
	orders tables.Table[Order]
}

func newWorld(t tb, profile sheetstest.Profile) world {
	server := sheetstest.New(sheetstest.Options{TB: t, Profile: profile})
	return world{tb: t, server: server, id: server.Create("Shop"), opened: new([]*sheets.Queue)}
}

// in runs test in a bubble.
func in(t *testing.T, test func(w world)) {
	t.Helper()
	assert.InBubble(t, func(t *testing.T) {
		w := newWorld(t, sheetstest.P1)
		defer w.close()
		test(w)
	})
}

func (w world) close() {
	w.server.SetFaults(nil)
	for _, q := range *w.opened {
		_ = q.Close(context.Background())
	}
}

func (w world) open(opts ...tables.Option) client {
	w.Helper()
	service, err := w.server.Service(context.Background())
	assert.Must(w, err)
	queue := sheets.Open(service, w.id, sheets.Config{Tables: []sheets.Table{tables.Schema[User](), tables.Schema[Order]()}})
	*w.opened = append(*w.opened, queue)
	db := tables.NewDB(queue, opts...)
	return client{queue, db, tables.Of[User](db), tables.Of[Order](db)}
}

// start sets up the spreadsheet, and puts Ann into it.
func (w world) start(opts ...tables.Option) client {
	w.Helper()
	c := w.open(opts...)
	assert.Must(w, c.queue.Initialize(w.Context()))
	assert.Must(w, c.users.Insert(w.Context(), &User{ID: "ann", Name: "Ann", Age: 30}))
	return c
}

func (w world) find(c client, key string) *User {
	w.Helper()
	u, err := c.users.Find(w.Context(), key)
	assert.Must(w, err)
	return u
}

func (w world) wantName(c client, key, want string) {
	w.Helper()
	if got := w.find(c, key).Name; got != want {
		w.Errorf("name of %s: got %q, want %q", key, got, want)
	}
}

func (w world) wantConflict(err error, want tables.ConflictError) {
	w.Helper()
	got, ok := errors.AsType[*tables.ConflictError](err)
	if !ok || *got != want {
		w.Errorf("error: got %v (%+v), want %+v", err, got, want)
	}
}

// queued returns how many tasks were ever sent.
func (w world) queued() int { return len(w.server.Rows(w.id, queueTitle)) - 1 }

// canonical returns the title of the sheet that holds a table.
func (w world) canonical(table string) string {
	w.Helper()
	for _, tab := range w.server.Tabs(w.id) {
		if strings.HasPrefix(tab.Title, "_typed_sheets_data_"+table+"_") {
			return tab.Title
		}
	}
	w.Fatalf("there is no table %s", table)
	return ""
}

// table returns the rows of a table as they are stored.
func (w world) table(name string) [][]any { return w.server.Rows(w.id, w.canonical(name))[1:] }

// edit is a person who edits a table.
func (w world) edit(table string, f func(*sheetstest.TabEditor)) {
	w.Helper()
	assert.Must(w, w.server.Edit(w.id, func(e *sheetstest.Editor) { f(e.Tab(w.canonical(table))) }))
	time.Sleep(10 * time.Second) // Until no process uses an old state.
}
