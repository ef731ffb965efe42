package sheets_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

const (
	queueTitle = "_typed_sheets_task_queue"
	metaTitle  = "_typed_sheets_meta"
	fenceTitle = "_typed_sheets_fence"
	usersTitle = "_typed_sheets_data_Users_6b0cc904d081"
)

var users = sheets.Table{Name: "Users", Key: "id", Columns: []string{"id", "name", "_version"}}
var orders = sheets.Table{Name: "Orders", Key: "id", Columns: []string{"id", "total"}}

// world is one spreadsheet on a server, and the processes that work on it.
type world struct {
	tb
	server *sheetstest.Server
	id     string
	opened *[]*sheets.Queue
}

// each runs test in a bubble under every profile.
func each(t *testing.T, test func(w world)) {
	t.Helper()
	for _, profile := range []sheetstest.Profile{sheetstest.P1, sheetstest.P2} {
		assert.RunInBubble(t, profile.String(), func(t *testing.T) {
			w := newWorld(t, sheetstest.Options{TB: t, Profile: profile})
			defer w.close()
			test(w)
		})
	}
}

// one runs test in a bubble under the strict profile.
func one(t *testing.T, test func(w world)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, sheetstest.Options{TB: t})
		defer w.close()
		test(w)
	})
}

// subtest runs test in a parallel subtest. in is each or one.
func subtest(t *testing.T, name string, in func(*testing.T, func(world)), test func(w world)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		in(t, test)
	})
}

// tb is the part of a test, or of a property, that the helpers use.
type tb interface {
	Helper()
	Error(args ...any)
	Errorf(format string, args ...any)
	Fatal(args ...any)
	Fatalf(format string, args ...any)
	Context() context.Context
}

func newWorld(t tb, opts sheetstest.Options) world {
	server := sheetstest.New(opts)
	return world{tb: t, server: server, id: server.Create("book"), opened: new([]*sheets.Queue)}
}

// close ends the processes, because a bubble must end without goroutines.
func (w world) close() {
	w.server.SetFaults(nil)
	for _, q := range *w.opened {
		_ = q.Close(context.Background())
	}
}

// process opens the queue as a new process would.
func (w world) process(change ...func(*sheets.Config)) *sheets.Queue {
	w.Helper()
	service, err := w.server.Service(context.Background())
	assert.Must(w, err)
	config := sheets.Config{Tables: []sheets.Table{users, orders}}
	for _, f := range change {
		f(&config)
	}
	q := sheets.Open(service, w.id, config)
	*w.opened = append(*w.opened, q)
	return q
}

// start opens a queue in an initialised spreadsheet.
func (w world) start() *sheets.Queue {
	w.Helper()
	q := w.process()
	assert.Must(w, q.Initialize(w.Context()))
	return q
}

// adopt is start for a spreadsheet in which people already have rows.
func (w world) adopt() *sheets.Queue {
	w.Helper()
	q := w.process(overwriting)
	assert.Must(w, q.Initialize(w.Context()))
	return q
}

// overwriting gives all tables a policy, which an adoption requires.
func overwriting(c *sheets.Config) {
	for i := range c.Tables {
		c.Tables[i].Edits = sheets.OverwriteEdits
	}
}

func (w world) wantCode(err error, want sheets.Code) *sheets.Error {
	w.Helper()
	e, ok := errors.AsType[*sheets.Error](err)
	if !ok || e.Code != want {
		w.Fatalf("error: got %v, want %s", err, want)
	}
	return e
}

func (w world) edit(f func(*sheetstest.Editor)) {
	w.Helper()
	assert.Must(w, w.server.Edit(w.id, f))
	time.Sleep(5 * time.Second) // Until no read is stale and no process uses an old state.
}

// quiet waits until nothing is cached, stale or leased.
func quiet() { time.Sleep(10 * time.Minute) }

func insert(tx, key, name string) sheets.Transaction {
	return sheets.Transaction{ID: tx, Tasks: []sheets.Task{
		sheets.Insert(tx+"-1", "Users", "id", sheets.Row{"id": key, "name": name, "_version": 1}),
	}}
}

func update(tx, key, name string, expected float64) sheets.Transaction {
	return sheets.Transaction{ID: tx, Tasks: []sheets.Task{
		sheets.Update(tx+"-1", "Users", "id", expected, sheets.Row{"id": key, "name": name, "_version": expected + 1}),
	}}
}

func remove(tx, key, name string, expected float64) sheets.Transaction {
	return sheets.Transaction{ID: tx, Tasks: []sheets.Task{
		sheets.Delete(tx+"-1", "Users", "id", expected, sheets.Row{"id": key, "name": name, "_version": expected}),
	}}
}

// wantRows compares the data rows of a sheet, written as "a|b|c".
func (w world) wantRows(title string, want ...string) {
	w.Helper()
	var got []string
	rows := w.server.Rows(w.id, title)
	if len(rows) == 0 {
		w.Fatalf("%s: the sheet is gone or blank", title)
	}
	for _, row := range rows[1:] {
		got = append(got, line(row))
	}
	if !slices.Equal(got, want) {
		w.Errorf("%s: got %q, want %q", title, got, want)
	}
}

func line(row []any) string {
	text := ""
	for i, v := range row {
		if i > 0 {
			text += "|"
		}
		if v != nil {
			text += fmt.Sprint(v)
		}
	}
	return text
}

// queueRows returns one column of the queue.
func (w world) queueRows(column int) []string {
	var values []string
	for _, row := range w.server.Rows(w.id, queueTitle)[1:] {
		text := ""
		if column < len(row) && row[column] != nil {
			text = fmt.Sprint(row[column])
		}
		values = append(values, text)
	}
	return values
}

// The columns that tests look at and edit.
const (
	colTransaction = 1
	colSequence    = 3
	colStatus      = 4
	colKey         = 8
	colPayload     = 10
	colAttempts    = 11
	colCode        = 12
	colMessage     = 13
	colCreated     = 14
	colUpdated     = 15
	colFingerprint = 16
	colSize        = 17
)

func (w world) wantColumn(column int, want ...string) {
	w.Helper()
	if got := w.queueRows(column); !slices.Equal(got, want) {
		w.Errorf("queue column %d: got %q, want %q", column, got, want)
	}
}

func (w world) enqueue(q *sheets.Queue, txs ...sheets.Transaction) []sheets.Receipt {
	w.Helper()
	receipts, err := q.EnqueueTasks(w.Context(), txs, sheets.EnqueueOptions{})
	assert.Must(w, err)
	return receipts
}

func (w world) processAll(q *sheets.Queue) sheets.Progress {
	w.Helper()
	p, err := q.ProcessTaskQueueBulk(w.Context(), sheets.ProcessOptions{})
	assert.Must(w, err)
	return p
}

func (w world) status(q *sheets.Queue) sheets.QueueStatus {
	w.Helper()
	status, err := q.ReadTaskQueueStatus(w.Context())
	assert.Must(w, err)
	return status
}

// failIf gives a fault of this kind to every call for which fails is true.
func (w world) failIf(kind sheetstest.Kind, fails func(sheetstest.Call) bool) {
	w.server.SetFaults(func(c sheetstest.Call) sheetstest.Fault {
		if fails(c) {
			return sheetstest.Fault{Kind: kind}
		}
		return sheetstest.Fault{}
	})
}

// canonical returns the title of the canonical sheet of a table.
func (w world) canonical(name string) string {
	w.Helper()
	for _, tab := range w.server.Tabs(w.id) {
		if strings.HasPrefix(tab.Title, "_typed_sheets_data_"+name+"_") {
			return tab.Title
		}
	}
	w.Fatalf("no canonical sheet of %s", name)
	return ""
}

type ctx = context.Context

func withCancel(w world) (context.Context, func()) {
	return context.WithCancel(w.Context())
}

func (w world) wantError(err error, code sheets.Code, text string) {
	w.Helper()
	if w.wantCode(err, code); !strings.Contains(err.Error(), text) {
		w.Errorf("got %v, want it to say %q", err, text)
	}
}

func skipIfShort(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("slow")
	}
}

// unfreeze unfreezes the header of a sheet, so that all other rows can be deleted.
func (w world) unfreeze(title string) {
	for _, tab := range w.server.Tabs(w.id) {
		if tab.Title == title {
			r := grid.FreezeHeader(tab.SheetId)
			r.UpdateSheetProperties.Properties.GridProperties.FrozenRowCount = 0
			assert.Must(w, w.batch(r))
		}
	}
}

// liveLatency gives each call the duration that has been reported for the live service.
func liveLatency(sheetstest.Call) sheetstest.Fault {
	return sheetstest.Fault{Delay: 500 * time.Millisecond}
}

// markProcessing leaves a row of the queue as other software does while it applies it.
func (w world) markProcessing(row int) {
	w.edit(func(e *sheetstest.Editor) { e.Tab(queueTitle).Set(row, colStatus, "processing") })
}

func unpaced(c *sheets.Config) { c.Quota = -1 }
