// Package sheets_test measures what batching saves: the number of API calls, and the time that they
// take with a quota of 60 reads and 60 writes per minute. Time is virtual and a call takes 300 ms,
// so the figures are the same on every machine.
//
//	go test ./sheets -v
//	go test ./sheets -v -callers 1,64,1024 -rows 100,10000,100000 -write
//
// With -write it updates bench/README.md.
package sheets_test

import (
	"context"
	"flag"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
)

var callers = flag.String("callers", "1,64", "numbers of callers that write one transaction each; each number is measured")

var rows = flag.String("rows", "100,10000", "numbers of rows of the table whose cost is measured")

// figures are the cost of one scenario.
type figures struct {
	reads, writes int
	seconds       float64
	bytes         int64
}

// book is a spreadsheet, and a queue that has used it before.
type book struct {
	*testing.T
	server *sheetstest.Server
	id     string
	queue  *sheets.Queue
}

// measureScenario runs a scenario on a new spreadsheet. The scenario passes what is to be measured to
// measure, which returns its cost. The sum is the result.
func measureScenario(t *testing.T, scenario func(b book, measure func(func()) figures)) figures {
	t.Helper()
	var total figures
	synctest.Test(t, func(t *testing.T) {
		server := sheetstest.New(sheetstest.Options{TB: t, Quota: true})
		b := book{T: t, server: server, id: server.Create("book")}
		b.queue = b.open()
		assert.Must(b, b.queue.Initialize(t.Context()))
		b.enqueue(order("warm"))
		b.process(0)
		time.Sleep(10 * time.Minute)
		server.SetFaults(func(sheetstest.Call) sheetstest.Fault { return sheetstest.Fault{Delay: 300 * time.Millisecond} })
		scenario(b, func(f func()) figures {
			got := b.cost(f)
			total.reads += got.reads
			total.writes += got.writes
			total.seconds += got.seconds
			total.bytes += got.bytes
			return got
		})
	})
	return total
}

// open opens the queue as a new process would.
func (b book) open() *sheets.Queue {
	b.Helper()
	service, err := b.server.Service(b.Context())
	assert.Must(b, err)
	queue := sheets.Open(service, b.id, sheets.Config{
		Tables: []sheets.Table{{Name: "Orders", Key: "id", Columns: []string{"id", "total"}}},
		Ferry:  ferry.Config{MaxBatch: 1024, BatchTimeout: time.Hour},
	})
	b.Cleanup(func() { _ = queue.Close(context.Background()) })
	return queue
}

// fill gives the table n rows.
func (b book) fill(n int) {
	b.Helper()
	for _, tab := range b.server.Tabs(b.id) {
		if strings.HasPrefix(tab.Title, "_typed_sheets_data_Orders") {
			assert.Must(b, b.server.Edit(b.id, func(e *sheetstest.Editor) {
				for i := range n {
					e.Tab(tab.Title).SetRow(1+i, 0, fmt.Sprintf("old%06d", i), 12.5, 1)
				}
			}))
		}
	}
}

// cost runs f and returns what it has cost.
func (b book) cost(f func()) figures {
	b.server.ResetStats()
	start := time.Now()
	f()
	got := figures{seconds: time.Since(start).Seconds()}
	for op, stat := range b.server.Stats() {
		got.bytes += stat.Sent + stat.Received
		if op == sheetstest.OpBatchUpdate {
			got.writes += stat.Calls
		} else {
			got.reads += stat.Calls
		}
	}
	return got
}

func order(id string) sheets.Transaction {
	return sheets.Transaction{ID: id, Tasks: []sheets.Task{
		sheets.Insert(id+"/1", "Orders", "id", sheets.Row{"id": id, "total": 12.5, "_version": 1}),
	}}
}

func orders(n int) []sheets.Transaction {
	txs := make([]sheets.Transaction, n)
	for i := range txs {
		txs[i] = order(fmt.Sprintf("o%04d", i))
	}
	return txs
}

func (b book) enqueue(txs ...sheets.Transaction) {
	b.Helper()
	_, err := b.queue.EnqueueTasks(b.Context(), txs, sheets.EnqueueOptions{})
	assert.Must(b, err)
}

func (b book) process(limit int) {
	b.Helper()
	_, err := b.queue.ProcessTaskQueueBulk(b.Context(), sheets.ProcessOptions{MaxTransactions: limit})
	assert.Must(b, err)
}

// submit submits every transaction with a caller of its own.
func (b book) submit(txs []sheets.Transaction) {
	var all sync.WaitGroup
	for _, tx := range txs {
		all.Go(func() {
			out, err := b.queue.Submit(b.Context(), tx)
			if err != nil || out.Result.Verdict.Status != sheets.StatusDone {
				b.Errorf("submit: got %v, %v, want done", out.Result.Verdict, err)
			}
		})
	}
	all.Wait()
}

// scenarios are measured for each number of callers. The last two do what a program without lanes
// does.
var scenarios = []struct {
	name string
	run  func(b book, txs []sheets.Transaction, measure func(func()) figures)
}{
	{"enqueue only, together", func(b book, txs []sheets.Transaction, measure func(func()) figures) {
		measure(func() { b.enqueue(txs...) })
	}},
	{"process only, in bulk", func(b book, txs []sheets.Transaction, measure func(func()) figures) {
		b.enqueue(txs...)
		measure(func() { b.process(0) })
	}},
	{"submit, cold", func(b book, txs []sheets.Transaction, measure func(func()) figures) {
		measure(func() { b.submit(txs) })
	}},
	{"submit, steady state", func(b book, txs []sheets.Transaction, measure func(func()) figures) {
		b.submit([]sheets.Transaction{order("before")})
		measure(func() { b.submit(txs) })
	}},
	{"one append per write", func(b book, txs []sheets.Transaction, measure func(func()) figures) {
		measure(func() {
			for _, tx := range txs {
				b.enqueue(tx)
			}
			b.process(0)
		})
	}},
	{"one append and one process per write", func(b book, txs []sheets.Transaction, measure func(func()) figures) {
		measure(func() {
			for _, tx := range txs {
				b.enqueue(tx)
				b.process(0)
			}
		})
	}},
}

// numbers returns the numbers in the value of a flag.
func numbers(t *testing.T, name, list string) []int {
	t.Helper()
	var all []int
	for text := range strings.SplitSeq(list, ",") {
		n, err := strconv.Atoi(text)
		if err != nil || n < 1 {
			t.Fatalf("-%s: %q is not a positive number", name, text)
		}
		all = append(all, n)
	}
	return all
}

// tableScenarios are measured for each number of rows, in this order and on one spreadsheet.
var tableScenarios = []struct {
	name string
	run  func(b book, other *sheets.Queue)
}{
	{"first submit of a process", func(b book, _ *sheets.Queue) { b.submit([]sheets.Transaction{order("first")}) }},
	{"first sync of the visible sheet", func(b book, _ *sheets.Queue) { assert.Must(b, b.queue.ResyncProjection(b.Context(), "Orders")) }},
	{"submit, steady state", func(b book, _ *sheets.Queue) { b.submit([]sheets.Transaction{order("second")}) }},
	{"submit after one of another process", func(b book, other *sheets.Queue) {
		b.queue = other
		b.submit([]sheets.Transaction{order("third")})
	}},
	{"sync of two new rows", func(b book, _ *sheets.Queue) { assert.Must(b, b.queue.SyncProjection(b.Context(), "Orders")) }},
}

// TestTables measures what the size of a table costs.
func TestTables(t *testing.T) {
	t.Parallel()
	header := []string{"rows", "scenario", "reads", "writes", "virtual s", "KB"}
	var table [][]string
	for _, n := range numbers(t, "rows", *rows) {
		steady := map[string]figures{}
		measureScenario(t, func(b book, measure func(func()) figures) {
			b.fill(n)
			other := b.open()
			b.queue = other
			b.submit([]sheets.Transaction{order("other")})
			b.queue = b.open()
			for _, s := range tableScenarios {
				time.Sleep(2 * time.Minute) // The quota refills, but no full comparison becomes due.
				got := measure(func() { s.run(b, other) })
				steady[s.name] = got
				table = append(table, row("%d|%s|%d|%d|%.1f|%d", n, s.name, got.reads, got.writes, got.seconds, got.bytes/1024))
			}
		})
		if got := steady["submit, steady state"].bytes; got > 50_000 {
			t.Errorf("%d rows: a submit takes %d bytes, want at most 50,000", n, got)
		}
	}
	publish(t, "sheets-tables", header, table, "first submit of a process", "submit, steady state")
}

func TestReport(t *testing.T) {
	t.Parallel()
	header := []string{"callers", "scenario", "reads", "writes", "calls per task", "virtual s", "ms per task", "KB"}
	var table [][]string
	for _, n := range numbers(t, "callers", *callers) {
		for _, s := range scenarios {
			got := measureScenario(t, func(b book, measure func(func()) figures) { s.run(b, orders(n), measure) })
			table = append(table, row("%d|%s|%d|%d|%.3f|%.1f|%.0f|%d", n, s.name, got.reads, got.writes,
				float64(got.reads+got.writes)/float64(n), got.seconds, 1000*got.seconds/float64(n), got.bytes/1024))
			// The first caller may have a batch of its own, so there are up to two batches with two
			// writes each. There is no read.
			if s.name == "submit, steady state" && (got.writes > 4 || got.reads > 0) {
				t.Errorf("%d callers, %s: got %d writes and %d reads, want at most 4 and 0", n, s.name, got.writes, got.reads)
			}
		}
	}
	publish(t, "sheets-batching", header, table,
		"enqueue only, together", "process only, in bulk", "submit, steady state", "one append and one process per write")
}
