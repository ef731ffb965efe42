//go:build !race

package sheetstore_test

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/api/option"
	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

var agedRows = flag.Int("rows", 0, "the rows of the tables in the TestAged tests, which are skipped without it")

const (
	depositEvery = 10 * time.Second
	maxResponse  = 5_000_000
	rowsTable    = kind + " rows"
)

// agedBook is a spreadsheet with Google's quota, on which a request takes 0.5 s and 0.75 s per MB. A response of more
// than 5 MB fails the test, and so does a warning.
type agedBook struct {
	book
	t       *testing.T
	service *sheetsv4.Service
	unpaged bool // the table is read at once, so its responses have no bound

	mu                       sync.Mutex
	requests, bytes, largest int64     // guarded by mu: since the last report
	reported                 time.Time // guarded by mu
}

func withAgedBook(t *testing.T, test func(*testing.T, *agedBook)) {
	if *agedRows == 0 {
		t.Skip("run make sheets-month")
	}
	onAgedBook(t, test)
}

// onAgedBook is not parallel, because it replaces the default logger.
func onAgedBook(t *testing.T, test func(*testing.T, *agedBook)) {
	defer slog.SetDefault(slog.Default())

	synctest.Test(t, func(t *testing.T) {
		b := &agedBook{t: t, reported: time.Now()}
		b.Server = sheetstest.New(sheetstest.Options{TB: t, Quota: true})
		b.id = b.Create("Ledger")
		slog.SetDefault(slog.New(slog.NewTextHandler(b, &slog.HandlerOptions{Level: slog.LevelWarn})))

		var err error
		b.service, err = sheetsv4.NewService(t.Context(), option.WithHTTPClient(&http.Client{Transport: b}))
		assert.Must(t, err)
		test(t, b)
	})
}

// Write receives the warnings. A month fills more than half of the file, so that one is right.
func (b *agedBook) Write(line []byte) (int, error) {
	if !strings.Contains(string(line), "filling up") {
		b.t.Errorf("logged: %s", line)
	}
	return len(line), nil
}

func (b *agedBook) RoundTrip(r *http.Request) (*http.Response, error) {
	travel := func(bytes int64) error {
		return schedule.Sleep(r.Context(), 250*time.Millisecond+time.Duration(bytes)*750)
	}
	if err := travel(r.ContentLength); err != nil {
		return nil, err
	}
	response, err := b.Client().Transport.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if response.ContentLength > maxResponse && !b.unpaged {
		b.t.Errorf("a response of %d bytes to %s %.300v", response.ContentLength, r.Method, r.URL.Query()["ranges"])
	}

	b.mu.Lock()
	b.requests++
	b.bytes += response.ContentLength
	b.largest = max(b.largest, response.ContentLength)
	b.mu.Unlock()

	if err := travel(response.ContentLength); err != nil {
		return nil, err
	}
	return response, nil
}

// report logs the cost since the last report.
func (b *agedBook) report(what string) {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.t.Logf("%s: %d requests, %.1f MB, largest %.1f MB, %v",
		what, b.requests, float64(b.bytes)/1e6, float64(b.largest)/1e6, time.Since(b.reported).Round(time.Second))
	b.requests, b.bytes, b.largest, b.reported = 0, 0, 0, time.Now()
}

// process returns the queue of a new process.
func (b *agedBook) process(tables ...sheets.Table) *sheets.Queue {
	queue := sheets.Open(b.service, b.id, sheets.Config{Tables: tables})
	b.t.Cleanup(func() { assert.Must(b.t, queue.Close(context.Background())) })
	return queue
}

func (b *agedBook) serve(handle func(*Wallets)) {
	assert.Must(b.t, serveLedger(b.t.Context(), b.service, b.id, 0, handle))
}

// hidden returns the title of a table's canonical sheet. That of a kind's records precedes that of its rows.
func (b *agedBook) hidden(table string) string {
	for _, tab := range b.Tabs(b.id) {
		if strings.HasPrefix(tab.Title, "_typed_sheets_data_"+strings.ReplaceAll(table, " ", "_")) {
			return tab.Title
		}
	}
	b.t.Fatalf("no table %q", table)
	return ""
}

// fill writes n rows into both sheets of an empty table.
func (b *agedBook) fill(table string, n int, fields func(i int) sheets.Row) {
	for _, title := range []string{b.hidden(table), table} {
		header := b.Rows(b.id, title)[0]
		b.fillSheet(title, n, func(i int) (cells []any) {
			row := fields(i)
			for _, name := range header {
				cells = append(cells, row[name.(string)])
			}
			return cells
		})
	}
}

func (b *agedBook) fillSheet(title string, n int, cells func(i int) []any) {
	assert.Must(b.t, b.Edit(b.id, func(e *sheetstest.Editor) {
		tab := e.Tab(title)
		tab.InsertRows(1, n)
		for i := n - 1; i >= 0; i-- {
			tab.SetRow(1+i, 0, cells(i)...)
		}
	}))
}

// oldDeposit has an ID as long as a UUID.
func oldDeposit(i int) Deposit {
	d := nthDeposit(i)
	d.ID = fmt.Sprintf("%036d", i)
	return d
}

// fillLedger adds the rows of n deposits, one every ten seconds until now.
func (b *agedBook) fillLedger(n int) { b.fillLedgerOf(accounts, n) }

// firstKept returns the cutoff that removes so many of the n rows that fillLedger has just added.
func firstKept(removed, n int) time.Time {
	return time.Now().Add(time.Duration(removed-n) * depositEvery).Truncate(time.Second)
}

// fillLedgerOf is fillLedger for any number of accounts, which take turns.
func (b *agedBook) fillLedgerOf(accounts, n int) {
	b.fill(rowsTable, n, func(i int) sheets.Row {
		d, at := oldDeposit(i), time.Now().UTC().Add(time.Duration(i-n)*depositEvery)
		d.Account = fmt.Sprint(i % accounts)
		return sheets.Row{
			"key": d.Account + "/" + d.ID, "record": d.Account, "id": d.ID, "format": 1, "_version": 1,
			"Time": 25569 + float64(at.Unix())/86400, "Cents": 1, "Balance": i,
			"body": fmt.Sprintf(`{"ID":%q,"Time":%q,"Cents":1,"Balance":%d}`, d.ID, at.Format(time.RFC3339), i),
		}
	})
}

// fillQueue adds the tasks that n deposits leave just before a cleanup. The tables must still be empty.
func (b *agedBook) fillQueue(n int) {
	n = min(n, int((7*24+6)*time.Hour/depositEvery))
	b.fillSheet("_typed_sheets_task_queue", 2*n, func(i int) []any {
		d, at := oldDeposit(i/2), time.Now().UTC().Add(time.Duration(i/2-n)*depositEvery).Format("2006-01-02T15:04:05.000Z")
		return []any{
			fmt.Sprintf("%026d", i), fmt.Sprintf("T%025d", i/2), i % 2, i + 1, "done", "insert", rowsTable, "key", d.Account + "/" + d.ID,
			nil, `{"redacted":true}`, 1, nil, nil, at, at, fmt.Sprintf("%064d", i), 2,
		}
	})

	// A new fence counts these rows as committed.
	assert.Must(b.t, b.Edit(b.id, func(e *sheetstest.Editor) { e.Tab("_typed_sheets_fence").Delete() }))
	queue := b.process()
	assert.Must(b.t, queue.RepairFence(b.t.Context()))
	for _, table := range []string{kind, rowsTable} {
		assert.Must(b.t, queue.ResyncProjection(b.t.Context(), table))
	}
}

// depositDuring submits a deposit every ten seconds until work returns. Each must succeed. It returns their number.
func (b *agedBook) depositDuring(lanes submitter, work func()) (n int) {
	working, stop := context.WithCancel(b.t.Context())
	var callers sync.WaitGroup
	callers.Go(func() {
		for working.Err() == nil {
			d := nthDeposit(n)
			callers.Go(func() {
				if outcome, err := lanes.Submit(b.t.Context(), d); err != nil || outcome.Status != projected.Projected {
					b.t.Errorf("deposit %s: got %+v, %v, want it projected", d.ID, outcome, err)
				}
			})
			n++
			_ = schedule.Sleep(working, depositEvery)
		}
	})

	work()
	stop()
	callers.Wait()
	return n
}

// wantLedger checks that the table has n rows, and that the visible sheet shows them.
func (b *agedBook) wantLedger(n int) {
	hidden, visible := b.Rows(b.id, b.hidden(rowsTable)), b.Rows(b.id, rowsTable)
	if len(hidden) != 1+n || len(visible) != 1+n {
		b.t.Fatalf("got %d hidden and %d visible rows, want %d", len(hidden)-1, len(visible)-1, n)
	}

	columns := map[any]int{}
	for c, name := range hidden[0] {
		columns[name] = c
	}
	cell := func(row []any, c int) any {
		if c < len(row) {
			return row[c]
		}
		return nil
	}
	for c, name := range visible[0] {
		for i := range visible {
			if cell(visible[i], c) != cell(hidden[i], columns[name]) {
				b.t.Fatalf("row %d: got %v, want %v", i+1, visible[i], hidden[i])
			}
		}
	}
}
