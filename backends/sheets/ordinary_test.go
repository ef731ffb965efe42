package sheets_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
)

// clock is a cell that is formatted as a time.
type clock struct{ content any }

// keptByHand declares the table of the sheets below. Columns A and B are its key and a number, and C and D are people's own.
func (w world) keptByHand() *sheets.Queue {
	w.userSheet([]any{"id", "value", "own", "more"})
	return w.process(withValue("float64,optional"))
}

// typeRecords enters rows, beginning with the record that has the index first.
func (w world) typeRecords(first int, rows ...[]any) {
	w.editUsers(func(tab tabEditor) {
		for i, row := range rows {
			for column, cell := range row {
				if formatted, ok := cell.(clock); ok {
					cell = formatted.content
					tab.Format(1+first+i, column, "hh:mm")
				}
				tab.Set(1+first+i, column, cell)
			}
		}
	})
}

// recordsOf returns the rows of the table that results from those of a sheet.
func recordsOf(rows [][]any) (records []string) {
	valueOf := func(cell any) any {
		if formatted, ok := cell.(clock); ok {
			cell = formatted.content
		}
		if formula, ok := cell.(sheetstest.Computed); ok {
			return formula.Value
		}
		return cell
	}

	for _, row := range rows {
		records = append(records, line([]any{valueOf(row[0]), valueOf(row[1]), 1}))
	}
	return records
}

// Before adoption refuses anything new, add the healthy sheets that resemble it here.
var ordinarySheets = map[string][][]any{
	"summary box": {
		{"a", 1, "rent", 5},
		{"b", 2, "food", 6},
		{"c", 3, "sum", computed("=SUM(D2:D3)", 11.0)},
		{"d", 4, "mean", computed("=(SUM(D2,D3))/2", 5.5)},
	},
	"summary box beside bare keys": {
		{"a", nil, 5},
		{"b", nil, computed("=SUM(C2:C2)", 5.0)},
		{"c", nil},
	},
	"sums of another table by key": {
		{"a", 1},
		{"b", computed("=SUMIF(Orders[customer],A3,Orders[value])", 2.0)},
	},
	"sums of another table by a literal": {
		{"a", computed(`=SUMIF(Orders[customer],"a",Orders[value])`, 1.0)},
		{"b", computed(`=SUMIF(Orders[customer],"b",Orders[value])`, 1.0)},
	},
	"a sum for each of several tables": {
		{"May", computed("=SUM(May[value])", 1.0)},
		{"June", computed("=SUM(June[value])", 2.0)},
	},
	"sum of another table among values": {
		{"rent", 1},
		{"food", computed("=SUM(Food[value])", 2.0)},
		{"fees", 3},
	},
	"sums of another sheet": {
		{"a", computed("=SUMIF(Orders!A:A,A2,Orders!B:B)", 1.0)},
		{"b", computed("=SUM(May!B2:B9)", 2.0)},
	},
	"running balance": {
		{"a", computed("=SUM(C$2:C2)", 1.0), 1},
		{"b", computed("=B2+C3", 3.0), 2},
	},

	"timesheet":                      {{"a", clock{0.25}}, {"b", nil}, {"c", clock{1.5}}},
	"timesheet with one row":         {{"a", clock{0.25}}},
	"timesheet with a plain cell":    {{"a", clock{0.25}}, {"b", 0.5}},
	"timesheet with a long duration": {{"a", clock{0.25}}, {"b", 1.5}, {"c", clock{0.5}}, {"d", clock{1.25}}},
	"timesheet with many plain rows": {{"a", clock{0.25}}, {"b", 0.5}, {"c", 0.5}, {"d", 0}, {"e", clock{0.5}}},
	"computed duration":              {{"a", 8}, {"b", clock{computed("=(D3-C3)*24", 6.0)}, clock{0.25}, clock{0.5}}},

	"keys from their rows": {
		{computed(`=C2&"-"&D2`, "x-1"), 1, "x", 1},
		{computed(`=TEXTJOIN("-",TRUE,C3:D3)`, "y-2"), 2, "y", 2},
	},
	"key from a helper column": {
		{"a", 1},
		{computed("=LOWER(C3)", "b"), 2, computed("=TRIM(D3)", "B"), " B"},
	},
}

// L150: an ordinary sheet is adopted, takes new rows and edits, and gives Examine nothing to report.
func TestL150OrdinarySheetsAreAdopted(t *testing.T) {
	t.Parallel()
	for name, rows := range ordinarySheets {
		for way, adopted := range map[string]int{"at once": len(rows), "row one first": 1} {
			subtest(t, name+"/"+way, one, func(w world) {
				q := w.keptByHand()
				w.typeRecords(0, rows[:adopted]...)
				w.must(q.Initialize(w.Context()))
				w.typeRecords(adopted, rows[adopted:]...)
				w.shown(q)

				want := recordsOf(rows)
				w.wantRows(usersTitle, want...)
				w.wantFindings(q)

				w.typeRow(1, 1, 0.125)
				w.shown(q)
				edited := line([]any{w.server.Rows(w.id, usersTitle)[1][0], 0.125, 2})
				w.wantRows(usersTitle, slices.Replace(want, 0, 1, edited)...)
				w.wantNotes("Users", "")
			})
		}
	}
}

// L150: these sheets resemble ordinary ones, but their second row would be misread.
func TestL150MisleadingSheetsAreRefused(t *testing.T) {
	t.Parallel()
	const total, key, time = "the row adds up other rows", "the key comes from a formula", "value is a date or a time"
	ownSum, footer := computed("=SUM(C2:C2)", 5.0), computed("=SUM(Table1[value])", 8.0)
	tests := map[string]struct {
		problem string
		rows    [][]any // below the first record
	}{
		"total of an own column":           {total, [][]any{{"North", nil, ownSum}}},
		"subtotal of an own column":        {total, [][]any{{"North", nil, ownSum}, {"b", 1, 6}}},
		"labelled total of an own column":  {total, [][]any{{"Total", 8, ownSum}, {"b", 1}}},
		"footer":                           {total, [][]any{{"Summe", footer}}},
		"labelled footer above a record":   {total, [][]any{{"Total", footer}, {"b", 1}}},
		"footer above a record":            {total, [][]any{{"Sum", footer}, {"b", 1}}},
		"footer that includes a later row": {total, [][]any{{"Sum", computed("=SUM(Table1[value])", 9.0)}, {"b", 1}}},
		"average above a record":           {total, [][]any{{"Mean", computed("=AVERAGE(Table1[value])", 4.5)}, {"b", 1}}},
		"own total above a record":         {total, [][]any{{"North", nil, ownSum}, {"b", 1}}},
		"time among hours":                 {time, [][]any{{"b", clock{0.3125}}}},
		"key from the row above":           {key, [][]any{{computed("=A2&C3", "ax"), 1, "x"}}},
		"key from a row number":            {key, [][]any{{computed(`="n"&C3`, "n3"), 1, computed("=ROW()", 3.0)}}},
		"key from an array formula":        {key, [][]any{{computed(`="n"&C3`, "n3"), 1, computed("", 3.0)}}},
	}
	for name, tt := range tests {
		subtest(t, name, one, func(w world) {
			q := w.keptByHand()
			w.typeRecords(0, []any{"a", 8, 5})
			w.typeRecords(1, tt.rows...)
			w.wantError(q.Initialize(w.Context()), sheets.CodeSchemaDrift, "3: "+tt.problem)

			w.typeRow(2, 0, "")
			w.must(q.Initialize(w.Context()))
			w.typeRecords(1, tt.rows[0])
			w.shown(q)
			w.wantRows(usersTitle, append([]string{"a|8|1"}, recordsOf(tt.rows[1:])...)...)
			w.wantInSheet("Not saved: " + tt.problem)
		})
	}
}

// L150: rows inherit the format that a rejected time has left, and people repeat their mistakes.
func TestL150AColumnOfHoursKeepsItsUnit(t *testing.T) {
	t.Parallel()
	for name, column := range map[string][]any{
		"inherited formats": {8, 8, 8, clock{8}, clock{8}, clock{8}, clock{8}},
		"a second slip":     {8, 6, clock{7.5}},
		"parts of an hour":  {0.5, 1, 0.75, clock{0.5}, clock{0.25}},
	} {
		subtest(t, name, one, func(w world) {
			q := w.keptByHand()
			var rows [][]any
			for i, cell := range column {
				rows = append(rows, []any{fmt.Sprint("k", i), cell})
				if formatted, ok := cell.(clock); ok {
					cell = formatted.content
				}
				w.typeRecords(i, []any{rows[i][0], cell})
			}
			w.must(q.Initialize(w.Context()))

			w.typeRecords(0, rows...)
			w.typeRecords(0, []any{"k0", clock{0.3125}})
			w.shown(q)
			w.wantRows(usersTitle, recordsOf(rows)...)
		})
	}
}
