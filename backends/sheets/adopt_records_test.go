package sheets_test

import (
	"fmt"
	"testing"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

// withValue declares a table that imports edits, and has a key and a value of the given type.
func withValue(kind string) func(*sheets.Config) {
	return func(c *sheets.Config) {
		c.Tables = []sheets.Table{{
			Name: "Users", Key: "id", Columns: []string{"id", "value"}, Edits: sheets.ImportEdits,
			Types: map[string]string{"id": "string", "value": kind},
		}}
	}
}

func (w world) userSheet(rows ...[]any) {
	w.edit(func(e *sheetstest.Editor) {
		tab := e.AddTab("Users")
		for i, row := range rows {
			tab.SetRow(i, 0, row...)
		}
	})
}

func computed(formula sheetstest.Formula, value any) sheetstest.Computed {
	return sheetstest.Computed{Formula: formula, Value: value}
}

var valueHeader = []any{"id", "value"}

// A number in each kind of format is read as what it shows, or refused, on adoption and as an edit.
func TestAdoptedRowsAreReadable_FormattedNumbersAreReadOrRefused(t *testing.T) {
	t.Parallel()
	const notNumber, notDate = "value is a date or a time, but must be a number", "value must be a date"
	tests := []struct {
		kind, format  string
		number        float64
		want, problem string
	}{
		{"float64", "yyyy-mm-dd", 46145, "", notNumber},
		{"float64", "yyyy-mm-dd hh:mm", 46145.5, "", notNumber},
		{"float64", "hh:mm", 0.0625, "0.0625", ""},
		{"int,optional", "yyyy-mm-dd", 46145, "", notNumber},
		{"float64", "0%", 0.15, "0.15", ""},
		{"float64", "$0.00", 3.5, "3.5", ""},
		{"int", "0.00E+00", 1234, "1234", ""},
		{"int", "00000", 7, "7", ""},
		{"string", "hh:mm", 0.0625, "01:30", ""},
		{"string", "$0.00", 3.5, "$3.50", ""},
		{"time", "yyyy-mm-dd", 46145, "46145", ""},
		{"time", "hh:mm", 0.0625, "", notDate},
		{"time", "$0.00", 46145, "", notDate},
	}
	for _, tt := range tests {
		for _, adopt := range []bool{true, false} {
			subtest(t, fmt.Sprint(tt.kind, " ", tt.format, " ", adopt), one, func(w world) {
				w.userSheet(valueHeader)
				q := w.process(withValue(tt.kind))
				if !adopt {
					assert.Must(w, q.Initialize(w.Context()))
				}
				w.typeRow(1, 0, "a", tt.number)
				w.editUsers(func(tab tabEditor) { tab.Format(1, 1, tt.format) })

				err := q.Initialize(w.Context())
				if adopt && tt.problem != "" {
					w.wantError(err, sheets.CodeSchemaDrift, "B2: "+tt.problem)
					return
				}
				assert.Must(w, err)
				w.shown(q)
				if tt.problem != "" {
					w.wantRows(usersTitle)
					w.wantInSheet("Not saved: " + tt.problem)
					return
				}
				w.wantRows(usersTitle, "a|"+tt.want+"|1")
				w.wantFindings(q)
			})
		}
	}
}

func TestADateDoesNotReplaceANumber(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.userSheet(valueHeader, []any{"a", 2.5})
		q := w.process(withValue("float64"))
		assert.Must(w, q.Initialize(w.Context()))
		enter := func(number float64, format string) {
			w.typeRow(1, 1, number)
			w.editUsers(func(tab tabEditor) { tab.Format(1, 1, format) })
			w.shown(q)
		}

		enter(46145, "yyyy-mm-dd")
		w.wantRows(usersTitle, "a|2.5|1")
		w.wantInSheet("a|2.5|Not saved: value is a date", "You entered: value = 2026-05-03")

		enter(3.5, "$0.00")
		w.wantRows(usersTitle, "a|3.5|2")
		w.wantFindings(q)
	})
}

// A row that is no record is refused on adoption and as an edit. In a table that has it already it
// stops nothing, and Examine reports it.
func TestAdoptedRowsAreReadable_OnlyRecordsAreImported(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		row     []any
		problem string
	}{
		"numbered": {[]any{computed("=ROW()-1", 2.0), 1}, "the key comes from a formula"},
		"spilled":  {[]any{computed("", "x"), 1}, "the key comes from a formula"},
		"sum":      {[]any{"North", computed("=SUM(B2:B2)", 1.0)}, "the row adds up other rows"},
		"subtotal": {[]any{"North", computed("=SUBTOTAL(9,B2:B2)", 1.0)}, "the row adds up other rows"},
		"header":   {valueHeader, "the row repeats the header"},
	}
	first, last := []any{"id", "one"}, []any{computed(`=HYPERLINK("https://example.com","z")`, "z"), computed("=1+1", 2.0)}
	for name, tt := range tests {
		subtest(t, name, one, func(w world) {
			w.userSheet(valueHeader, first, tt.row, last)
			q := w.process(withValue("string"))
			w.wantError(q.Initialize(w.Context()), sheets.CodeSchemaDrift, "A3: "+tt.problem)

			w.typeRow(1, 0, "a")
			w.typeRow(2, 0, "")
			assert.Must(w, q.Initialize(w.Context()))
			w.typeRow(2, 0, tt.row...)
			w.shown(q)
			w.wantRows(usersTitle, "a|one|1", "z|2|1")
			w.wantInSheet("Not saved: " + tt.problem)

			key := tt.row[0]
			if formula, ok := key.(sheetstest.Computed); ok {
				key = formula.Value
			}
			w.typeRow(2, 0, key, 1)
			w.shown(q)
			w.typeRow(2, 0, tt.row...)
			assert.Must(w, w.process(withValue("string")).Initialize(w.Context()))
			w.shown(q)
			w.wantFinding("Users: row 3: A3: " + tt.problem)
		})
	}
}

func TestATableWithComputedKeysAndDatesKeepsWorking(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.userSheet(valueHeader, []any{1, 46145})
		q := w.process(withValue("float64"))
		assert.Must(w, q.Initialize(w.Context()))
		w.editUsers(func(tab tabEditor) {
			tab.Set(1, 0, computed("=ROW()-1", 1.0))
			tab.Format(1, 1, "yyyy-mm-dd")
			tab.SetRow(2, 0, computed("=ROW()-1", 2.0), 7)
		})

		assert.Must(w, q.Initialize(w.Context()))
		w.shown(q)
		w.wantRows(usersTitle, "1|46145|1", "2|7|1")
		w.wantNotes("Users", "")
		w.wantFinding("A2:A3: the key comes from a formula")
		w.wantFinding("B2: value is a date")
	})
}

func TestATableWithDurationsKeepsWorking(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		entered any
		formats []string // of the records
		want    string
	}{
		"a column of durations": {0.75, []string{"hh:mm", "hh:mm", "hh:mm"}, "a|0.75|2"},
		"a formula":             {computed("=18/24", 0.75), []string{"hh:mm"}, "a|0.75|2"},
		"mostly durations":      {0.75, []string{"hh:mm", "hh:mm"}, "a|0.75|2"},
		"a time among numbers":  {0.75, []string{"hh:mm"}, "a|0.5|1"},
		"a column of dates":     {46145, []string{"yyyy-mm-dd", "yyyy-mm-dd", "yyyy-mm-dd"}, "a|0.5|1"},
	}
	for name, tt := range tests {
		subtest(t, name, one, func(w world) {
			w.userSheet(valueHeader, []any{"a", 0.5}, []any{"b", 0.5}, []any{"c", 0.5})
			q := w.process(withValue("float64"))
			assert.Must(w, q.Initialize(w.Context()))

			w.typeRow(1, 1, tt.entered)
			for i, format := range tt.formats {
				w.editUsers(func(tab tabEditor) { tab.Format(1+i, 1, format) })
			}
			w.shown(q)
			w.wantRows(usersTitle, tt.want, "b|0.5|1", "c|0.5|1")
		})
	}
}

func TestRowsUnderAMergedKeyAreNamed(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.userSheet(valueHeader, []any{"a", 1}, nil, []any{nil, 2}, []any{nil, 3})
		w.editUsers(func(tab tabEditor) { tab.Merge("A2:A4") })
		q := w.process(withValue("int"))
		const want = "row 4: A4: the key is part of a merged cell"
		w.wantError(q.Initialize(w.Context()), sheets.CodeSchemaDrift, want)

		w.typeRow(3, 1, "")
		assert.Must(w, q.Initialize(w.Context()))
		w.typeRow(3, 1, 2)
		w.wantFinding(want)
	})
}

func TestAHeaderBelowATitleIsNamed(t *testing.T) {
	t.Parallel()
	const want = "row 3: the header is in row 3, but must be in row 1"
	for name, title := range map[string][][]any{"title": {{"Stock"}, nil}, "blank row and title": {nil, {"Stock", 2026}}} {
		subtest(t, name, one, func(w world) {
			w.userSheet(title[0], title[1], []any{"ID", "value"})
			q := w.process(withValue("int"))
			w.wantError(q.Initialize(w.Context()), sheets.CodeSchemaDrift, want)

			w.editUsers(func(tab tabEditor) { tab.DeleteRows(0, 2) })
			w.typeRow(0, 0, "id")
			assert.Must(w, q.Initialize(w.Context()))
			w.editUsers(func(tab tabEditor) {
				tab.InsertRows(0, 2)
				tab.SetRow(0, 0, title[0]...)
				tab.SetRow(1, 0, title[1]...)
			})
			w.wantError(q.Initialize(w.Context()), sheets.CodeSchemaDrift, want)
			w.wantError(q.SyncProjection(w.Context(), "Users"), sheets.CodeSchemaDrift, want)
			w.wantFinding(want)
		})
	}
	subtest(t, "a record is no header", one, func(w world) {
		w.userSheet([]any{"key", "value"}, []any{"a", "id"})
		w.wantError(w.process(withValue("string")).Initialize(w.Context()), sheets.CodeSchemaDrift, `row 1: the header lacks the column "id"`)
	})
}
