package sheetstore_test

import (
	"encoding/json"
	"math/big"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/backends/sheets/sheetstore"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
)

const ledgerSheet = kind + " rows"

var mayMorning = time.Date(2026, 5, 3, 9, 0, 0, 0, time.UTC)

// setUpLayout adds the columns of fields to the file, and returns the queue that did so.
func setUpLayout[R any](t *testing.T, b book, fields ...string) (*sheetstore.Layout, *sheets.Queue) {
	t.Helper()
	layout, err := sheetstore.NewLayout[R](kind, fields...)
	assert.Must(t, err)
	queue := b.queue(t, layout.Tables()...)
	assert.Must(t, queue.Initialize(t.Context()))
	return layout, queue
}

// visibleColumn returns the values under a header of the rows' visible sheet.
func (b book) visibleColumn(header string) (cells []any) {
	rows := b.Rows(b.id, ledgerSheet)
	column := slices.Index(rows[0], any(header))
	for _, row := range rows[1:] {
		padded := make([]any, len(rows[0]))
		copy(padded, row)
		cells = append(cells, padded[column])
	}
	return cells
}

// displayed returns the rows' visible sheet as people see it, with a line for each row.
func (b book) displayed(t *testing.T) string {
	t.Helper()
	service, err := b.Service(t.Context())
	assert.Must(t, err)
	got, err := service.Spreadsheets.Get(b.id).Ranges("'" + ledgerSheet + "'").IncludeGridData(true).Do()
	assert.Must(t, err)

	var lines []string
	for _, row := range got.Sheets[0].Data[0].RowData {
		var cells []string
		for _, cell := range row.Values {
			cells = append(cells, cell.FormattedValue)
		}
		lines = append(lines, strings.Join(cells, " | "))
	}
	return strings.Join(lines, "\n")
}

func TestSheetOfTheGuide(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		b := book{Server: sheetstest.New(sheetstest.Options{TB: t})}
		b.id = b.Create("Ledger")
		service, err := b.Service(t.Context())
		assert.Must(t, err)

		assert.Must(t, serveLedger(t.Context(), service, b.id, 0, func(lanes *Wallets) {
			for _, d := range []Deposit{{"a", "ann", 500, mayMorning}, {"b", "ann", -120, mayMorning.Add(75 * time.Second)}} {
				assert.Must(t, assert.Err(lanes.Submit(t.Context(), d)))
				time.Sleep(time.Minute)
			}
		}))

		assert.Equal(t, b.displayed(t), `key | record | id | Time | Cents | Balance | body | format
ann/a | ann | a | 2026-05-03 09:00:00 | 500 | 500 | {"ID":"a","Time":"2026-05-03T09:00:00Z","Cents":500,"Balance":500} | 1
ann/b | ann | b | 2026-05-03 09:01:15 | -120 | 380 | {"ID":"b","Time":"2026-05-03T09:01:15Z","Cents":-120,"Balance":380} | 1`)
	})
}

// The lifetimes in docs/sheets.md are calculated from these numbers.
func TestCellsOfADeposit(t *testing.T) {
	withBook(t, func(t *testing.T, b book) {
		layout, queue := setUpLayout[Row](t, b, "Time", "Cents", "Balance")
		l := newLedger(layout.Engine(b.open(t)))
		cellsAfter := func(id string) int {
			l.mustProject(t, "a", id)
			assert.Must(t, queue.SyncProjection(t.Context(), ledgerSheet))
			time.Sleep(time.Minute)
			return assert.Value(queue.ReadTaskQueueStatus(t.Context())).Cells
		}

		const inTables, inQueue = 11 + 3*2, 38
		before := cellsAfter("1")
		assert.Equal(t, cellsAfter("2")-before, inTables+inQueue)
	})
}

type Embedded struct{ Inner int }

type variedRow struct {
	*Embedded
	Text     string
	Count    int64 `json:"n,omitempty"`
	Quoted   int   `json:",string"`
	Ratio    float64
	Paid     bool
	At       time.Time
	Optional *time.Time
	Big      *big.Int
	Address  netip.Addr
	Any      any
	Skipped  int `json:"-"`
}

func TestFieldsBecomeTypedCells(t *testing.T) {
	long := strings.Repeat("m", 30_000)
	tests := []struct {
		row   any
		field string
		want  any
	}{
		{variedRow{Text: "=1+1"}, "Text", "=1+1"},
		{variedRow{Text: "007"}, "Text", "007"},
		{variedRow{Text: "2026-05-03T09:00:00Z"}, "Text", "2026-05-03T09:00:00Z"},
		{variedRow{Text: "a\x00\x1f\nb"}, "Text", "a\ufffd\ufffd\nb"},
		{variedRow{Text: long}, "Text", nil},
		{variedRow{Text: long, Count: 7}, "Count", 7.0},
		{variedRow{}, "Count", 0.0},
		{variedRow{Count: 1<<53 - 1}, "Count", float64(1<<53 - 1)},
		{variedRow{Count: 1<<53 + 1}, "Count", "9007199254740993"},
		{variedRow{Count: -1<<53 - 1}, "Count", "-9007199254740993"},
		{variedRow{Quoted: 3}, "Quoted", 3.0},
		{variedRow{Ratio: 0.1}, "Ratio", 0.1},
		{variedRow{Ratio: 1e18}, "Ratio", 1e18},
		{variedRow{}, "Paid", false},
		{variedRow{At: mayMorning.In(time.FixedZone("", 7200))}, "At", 46145.375},
		{variedRow{}, "At", nil},
		{variedRow{Optional: &mayMorning}, "Optional", 46145.375},
		{variedRow{}, "Optional", nil},
		{variedRow{Big: big.NewInt(5)}, "Big", 5.0},
		{variedRow{Address: netip.MustParseAddr("192.0.2.1")}, "Address", "192.0.2.1"},
		{variedRow{Any: int64(1<<53 + 1)}, "Any", "9007199254740993"},
		{variedRow{Any: json.Number("1e400")}, "Any", "1e400"},
		{variedRow{Any: []int{1, 2}}, "Any", "[1,2]"},
		{variedRow{Embedded: &Embedded{4}}, "Inner", 4.0},
		{variedRow{}, "Inner", nil},
		{map[string]string{"Text": strings.Repeat("m", 49_880)}, "Count", nil}, // It fits only without any cell.
		{"another type", "Count", nil},
		{nil, "Count", nil},
	}

	withBook(t, func(t *testing.T, b book) {
		var fields []string
		var rows []durable.StoredRow
		for i, id := range numbered(len(tests)) {
			fields = append(fields, tests[i].field)
			rows = append(rows, durable.StoredRow{ID: id, Body: assert.Value(json.Marshal(tests[i].row))})
		}
		slices.Sort(fields)
		layout, queue := setUpLayout[*variedRow](t, b, slices.Compact(fields)...)
		assert.EqualSlices(t, layout.Tables()[1].Dates, []string{"At", "Optional"})

		e := layout.Engine(b.open(t))
		assert.Must(t, e.Put(t.Context(), "a", rows))
		assert.Must(t, queue.SyncProjection(t.Context(), ledgerSheet))

		for i, test := range tests {
			if got := b.visibleColumn(test.field)[i]; got != test.want {
				t.Errorf("row %d, %s: got %#v, want %#v", i, test.field, got, test.want)
			}
		}
		equals(t, rows)(e.Rows(t.Context(), "a"))
	})
}

func TestLayoutNamesABadField(t *testing.T) {
	t.Parallel()
	tests := map[string]string{
		"body":     `"accounts rows" already has a column "body"`,
		"_version": `already has a column "_version"`,
		"Text":     `already has a column "Text"`,
		"n":        `no exported field "n"`,
		"Skipped":  "is not stored",
	}
	for field, want := range tests {
		assert.ErrorContains(t, assert.Err(sheetstore.NewLayout[variedRow](kind, "Text", field)), want)
	}
	assert.ErrorContains(t, assert.Err(sheetstore.NewLayout[ledger](kind, "table")), "no exported field")
	assert.ErrorContains(t, assert.Err(sheetstore.NewLayout[int](kind, "Text")), "not a struct")
}

func TestLayoutBesideAProcessWithoutIt(t *testing.T) {
	withBook(t, func(t *testing.T, b book) {
		plainQueue := b.queue(t, sheetstore.Tables(kind)...)
		wantBalances := func(want ...any) {
			t.Helper()
			assert.Must(t, plainQueue.SyncProjection(t.Context(), ledgerSheet))
			assert.EqualSlices(t, b.visibleColumn("Balance"), want)
		}
		plain := newLedger(b.engine(t))
		plain.mustProject(t, "a", "1")
		assert.Must(t, plainQueue.SyncProjection(t.Context(), ledgerSheet))

		layout, _ := setUpLayout[Row](t, b, "ID", "Time", "Balance")
		db := b.open(t)
		newLedger(outboxtest.InTwoWrites(layout.Engine(db))).mustProject(t, "a", "1", "2")
		b.ResetStats()
		newLedger(layout.Engine(db)).mustProject(t, "a", "3")
		assert.Equal(t, b.writes(), 4)

		assert.Must(t, plainQueue.Initialize(t.Context()))
		plain.mustProject(t, "a", "3", "4")
		wantBalances(nil, 2.0, 3.0, nil)

		assert.ErrorContains(t, assert.Err(layout.Backfill(t.Context(), db, 0)), "must be positive")
		equals(t, 1)(layout.Backfill(t.Context(), db, 1))
		wantBalances(nil, 2.0, 3.0, 4.0)
		equals(t, 1)(layout.Backfill(t.Context(), db, 10))
		equals(t, 0)(layout.Backfill(t.Context(), db, 10))
		wantBalances(1.0, 2.0, 3.0, 4.0)

		assert.Equal(t, strings.Count(b.displayed(t), " | 2000-01-01 00:"), 4)
		assert.Equal(t, plain.audit(t, "a"), 4)
		assert.Equal(t, len(assert.Value(plainQueue.Examine(t.Context()))), 0)
	})
}

func TestBackfillDoesNotRestoreARemovedRow(t *testing.T) {
	withBook(t, func(t *testing.T, b book) {
		other := b.engine(t)
		newLedger(other).mustProject(t, "a", "1", "2")
		layout, queue := setUpLayout[Row](t, b, "Balance")

		const enqueueing = 3 // It follows the reads of the table and of the rows.
		b.Inject(sheetstest.OpBatchUpdate, enqueueing, sheetstest.Fault{Before: func() {
			assert.NoError(t, other.RemoveRows(t.Context(), "a", 1, []string{"1"}))
		}})
		equals(t, 2)(layout.Backfill(t.Context(), b.open(t), 10))

		assert.Must(t, queue.SyncProjection(t.Context(), ledgerSheet))
		assert.EqualSlices(t, b.visibleColumn("Balance"), []any{2.0})
	})
}

func TestColumnsOfALayoutAreRestoredAndNotReadBack(t *testing.T) {
	withBook(t, func(t *testing.T, b book) {
		const timeColumn = 5
		layout, queue := setUpLayout[Row](t, b, "Time")
		l := newLedger(layout.Engine(b.open(t)))
		assert.Must(t, assert.Err(l.write.Provide(l.table).Call(t.Context(), "a", []Deposit{{"1", "a", 1, mayMorning}})))
		assert.Must(t, queue.SyncProjection(t.Context(), ledgerSheet))

		edits := []func(*sheetstest.TabEditor){
			func(tab *sheetstest.TabEditor) { tab.Set(1, timeColumn, "typed over") },
			func(tab *sheetstest.TabEditor) {
				tab.Set(0, timeColumn, "Renamed")
				tab.Set(1, timeColumn, nil)
			},
			(*sheetstest.TabEditor).Delete,
		}
		for _, edit := range edits {
			assert.Must(t, b.Edit(b.id, func(e *sheetstest.Editor) { edit(e.Tab(ledgerSheet)) }))
			assert.Must(t, queue.ResyncProjection(t.Context(), ledgerSheet))
			assert.Contains(t, b.displayed(t), " | 2026-05-03 09:00:00")
		}

		overwrite := sheets.Update("task", ledgerSheet, "key", 1, sheets.Row{"key": "a/1", "Time": "wrong", "_version": 2})
		outcome, err := queue.Submit(t.Context(), sheets.Transaction{ID: "tx", Tasks: []sheets.Task{overwrite}})
		assert.Must(t, err)
		assert.Equal(t, outcome.Result.Verdict.Status, sheets.StatusDone)
		equals(t, []Row{{"1", mayMorning, 1, 1}})(l.table.Rows(t.Context(), "a"))
	})
}

func TestDatesMustBeColumns(t *testing.T) {
	withBook(t, func(t *testing.T, b book) {
		table := sheets.Table{Name: "T", Key: "id", Columns: []string{"id"}, Dates: []string{"at"}}
		assert.ErrorContains(t, b.queue(t, table).Initialize(t.Context()), "Dates has a name")
	})
}
