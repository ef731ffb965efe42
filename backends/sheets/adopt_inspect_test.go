package sheets_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/backends/sheets/tables"
	"github.com/goferry/goferry/internal/assert"
)

type Item struct {
	tables.Model `sheet:"Items"`
	SKU          string     `sheet:"sku,key"`
	Name         string     `sheet:"name"`
	Count        uint8      `sheet:"count"`
	Sold         bool       `sheet:"sold,optional"`
	Due          time.Time  `sheet:"due,optional"`
	Host         netip.Addr `sheet:"host,optional"`
}

func withItems(c *sheets.Config) {
	c.Tables = []sheets.Table{tables.Schema[Item]()}
	overwriting(c)
}

func (w world) itemSheet(rows ...[]any) {
	w.edit(func(e *sheetstest.Editor) {
		tab := e.AddTab("Items")
		for i, row := range rows {
			tab.SetRow(i, 0, row...)
		}
	})
}

func (w world) readItems(q *sheets.Queue) (n int) {
	w.Helper()
	for _, err := range tables.Of[Item](tables.NewDB(q)).All(w.Context()) {
		assert.Must(w, err)
		n++
	}
	return n
}

// One error lists every cell to correct, and the corrections are what is imported.
func TestAdoptedRowsAreReadable_AdoptionListsEveryProblem(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.itemSheet(
			[]any{"sku", "name", "count", "sold", "host"},
			[]any{"a", "A", 1},
			[]any{"b", "B"},
			[]any{"c", "C", "n/a", "yes"},
			[]any{"d", "D", 300},
			[]any{"a", "A", 1},
			[]any{"e", "E", 1, true, "nowhere"},
			[]any{"a", "A", 1},
			[]any{"Total", nil, 4},
		)
		q := w.process(withItems)
		want := `8 problems:
  A6, A8: the same key as A2
  C3: count is blank; fill it in, or make the column optional
  C4:C5: count must be a whole number from 0 to 255
  D4: sold must be TRUE or FALSE
  row 7: host must be text in the expected form
  A9: the last row looks like a total; clear its key to keep it out of the table, or move it up if it is a record`
		if e := w.wantCode(q.Initialize(w.Context()), sheets.CodeSchemaDrift); e.Sheet != "Items" || e.Detail != want {
			t.Errorf("got %v, want %s", e, want)
		}
		if known, err := q.Tables(w.Context()); err != nil || len(known) > 0 {
			t.Errorf("got %v, %v, want no table yet", known, err)
		}

		w.edit(func(e *sheetstest.Editor) {
			for i, key := range []string{"a", "b", "c", "d", "e", "f", "g", ""} {
				e.Tab("Items").SetRow(1+i, 0, key, "x", 7, false, "")
			}
		})
		before := w.server.Rows(w.id, "Items")[1:]
		assert.Must(w, q.Initialize(w.Context()))
		assert.Must(w, q.ResyncProjection(w.Context(), "Items"))
		if n, after := w.readItems(q), w.server.Rows(w.id, "Items")[1:]; n != 7 || !reflect.DeepEqual(after, before) {
			t.Errorf("got %d items and the sheet %v, want 7 and %v", n, after, before)
		}
	})
}

func TestAdoptionNamesHeadersAndTotals(t *testing.T) {
	t.Parallel()
	header, row := []any{"sku", "name", "count"}, []any{"a", "A", 1}
	tests := []struct {
		want string
		rows [][]any
	}{
		{`lacks the column "count"; add it or make it optional, or rename one of "Quantity" in C1`, [][]any{{"sku", "name", "Quantity"}, row}},
		{`lacks the column "name"; add it or make it optional, or rename one of "Title" in B1`, [][]any{{"sku", "Title", "count"}, row}},
		{"B1: the header is \"Name\", but the table's is \"name\"; make them the same\n  C1:", [][]any{{"sku", "Name", "Count"}, row}},
		{"A3: the row adds up other rows", [][]any{header, row, {"Summe", nil, sheetstest.Computed{Formula: "=SUM(C2:C2)", Value: 1.0}}}},
		{"", [][]any{header, {"total", "A", 1}, {"b", "B", sheetstest.Computed{Formula: "=SUM(F3:G3)", Value: 1.0}}}},
		{"", [][]any{{"sku", "count"}, {"a", 1}}},
		{"", [][]any{{"sku", "memo"}}},
	}
	for _, tt := range tests {
		one(t, func(w world) {
			w.itemSheet(tt.rows...)
			if err := w.process(withItems).Initialize(w.Context()); tt.want == "" {
				assert.Must(w, err)
			} else {
				w.wantError(err, sheets.CodeSchemaDrift, tt.want)
			}
		})
	}
}

// Whatever people have typed, a sheet that is adopted can be read.
func TestAdoptedRowsAreReadable_InRandomSheets(t *testing.T) {
	t.Parallel()
	cells := []any{nil, "n/a", " ", 0, 7, -1, 1.5, 256, 46085, 1e300, true, "TRUE", "2026-03-04", "192.0.2.1"}
	rapid.Check(t, func(rt *rapid.T) {
		rapid.SyncTest(rt, func(rt *rapid.T) {
			w := newWorld(rt, sheetstest.Options{TB: rt})
			defer w.close()
			row := []any{"a", "A", 1, nil, nil, nil, nil}
			row[rapid.IntRange(1, 6).Draw(rt, "column")] = rapid.SampledFrom(cells).Draw(rt, "cell")
			w.itemSheet([]any{"sku", "name", "count", "sold", "due", "host", "_version"}, row)

			q := w.process(withItems)
			if err := q.Initialize(w.Context()); !errors.Is(err, &sheets.Error{Code: sheets.CodeSchemaDrift}) {
				assert.Must(w, err)
				w.readItems(q)
			}
		})
	})
}

func TestANewColumnIsCheckedAgainstItsType(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.shown(w.start(), people("a", "b", "c")...)
		for i, cell := range []any{"phone", "none", 1, "none"} {
			w.typeRow(i, 3, cell)
		}
		next := w.process(withPhone, func(c *sheets.Config) { c.Tables[0].Types = map[string]string{"phone": "int,optional"} })
		w.wantError(next.Initialize(w.Context()), sheets.CodeSchemaDrift, `D2, D4: cannot import the new column "phone": phone must be a whole number`)
	})
}

// A table may have been adopted unchecked.
func TestExamineNamesValuesOfAnotherType(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.itemSheet([]any{"sku", "name", "count"}, nil, []any{"a", "A", "n/a"})
		assert.Must(w, w.process(withItems, func(c *sheets.Config) { c.Tables[0].Types, c.Tables[0].CheckEdit = nil, nil }).Initialize(w.Context()))
		assert.Must(w, w.process(withItems).Initialize(w.Context()))
		w.wantFinding(`Items: row 3: the table's value in column "count" is not of type uint8`)
	})
}

// Twice the rows cost twice the bytes, and a second process that starts at once does not make each read
// everything again. With -rows this measures the figures in the guide.
func TestAdoptionIsLinear(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	rows := max(*sheetRows, 4000)
	small, large := adoptionBytes(t, 1, rows/2), adoptionBytes(t, 1, rows)
	if large > small*21/10 {
		t.Errorf("got %d bytes, and %d for half of the rows", large, small)
	}
	if both := adoptionBytes(t, 2, rows); both > 3*large {
		t.Errorf("got %d bytes for two processes, and %d for one", both, large)
	}
}

func adoptionBytes(t *testing.T, processes, rows int) (total int64) {
	inLive(t, func(l live) {
		l.fillUsers(rows)
		start := time.Now()
		var all sync.WaitGroup
		for range processes {
			q := l.open(l.id, adoptingUsers())
			all.Go(func() {
				if err := q.Initialize(l.Context()); err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()

		for _, stat := range l.server.Stats() {
			total += stat.Sent + stat.Received
		}
		t.Logf("%d processes, %d rows: %.1f MB in %.0f s", processes, rows, float64(total)/1e6, time.Since(start).Seconds())
		if got := len(l.server.Rows(l.id, usersTitle)) - 1; got != rows {
			t.Errorf("got %d rows, want %d", got, rows)
		}
	})
	return total
}

func TestALargeSheetThatImportsEditsIsReported(t *testing.T) {
	before := slog.Default() // Not parallel, because it changes the default logger.
	defer slog.SetDefault(before)
	var log bytes.Buffer
	slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))

	one(t, func(w world) {
		q := w.editable(sheets.ImportEdits)
		w.typeRow(0, 24, "own column")
		for _, tt := range []struct{ rows, warnings int }{{400, 0}, {401, 1}, {402, 1}} {
			w.typeRow(tt.rows, 24, "note")
			w.shown(q)
			if got := strings.Count(log.String(), "keeps writers waiting"); got != tt.warnings {
				t.Errorf("%d rows: got %d warnings, want %d", tt.rows, got, tt.warnings)
			}
		}
		w.wantFinding(fmt.Sprintf("Users: the sheet has %d cells", 402*25))
	})
}
