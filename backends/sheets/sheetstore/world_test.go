package sheetstore_test

import (
	"context"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/backends/sheets/sheetstore"
	"github.com/goferry/goferry/internal/assert"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const kind = "accounts"

var profiles = []sheetstest.Profile{sheetstest.P1, sheetstest.P2}

// book is an initialised spreadsheet on the fake.
type book struct {
	*sheetstest.Server
	id    string
	quota int
}

// newBook must be called in a synctest bubble.
func newBook(t *testing.T, opts sheetstest.Options, more ...sheets.Table) book {
	t.Helper()
	b := book{Server: sheetstest.New(opts)}
	b.id = b.Create("Ledger")
	assert.Must(t, b.queue(t, append(sheetstore.Tables(kind), more...)...).Initialize(t.Context()))
	time.Sleep(time.Minute)
	b.ResetStats()
	return b
}

func withBook(t *testing.T, test func(*testing.T, book), more ...sheets.Table) {
	t.Helper()
	assert.InBubble(t, func(t *testing.T) { test(t, newBook(t, sheetstest.Options{TB: t}, more...)) })
}

func (b book) queue(t *testing.T, tables ...sheets.Table) *sheets.Queue {
	t.Helper()
	service, err := b.Service(t.Context())
	assert.Must(t, err)
	queue := sheets.Open(service, b.id, sheets.Config{Tables: tables, Quota: b.quota})
	t.Cleanup(func() { assert.Must(t, queue.Close(context.Background())) })
	return queue
}

// open returns the DB of a new process.
func (b book) open(t *testing.T) *sheetstore.DB {
	t.Helper()
	db := sheetstore.New(b.queue(t))
	t.Cleanup(func() { assert.Must(t, db.Close(context.Background())) })
	return db
}

func (b book) engine(t *testing.T) durable.Engine { return b.open(t).Kind(kind) }

func (b book) calls() (n int) {
	for _, s := range b.Stats() {
		n += s.Calls
	}
	return n
}

// slow gives every call a realistic latency.
func slow(call sheetstest.Call) sheetstest.Fault {
	return sheetstest.Fault{Delay: time.Duration(200+call.N*73%200) * time.Millisecond}
}
