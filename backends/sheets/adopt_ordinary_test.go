package sheets_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

// clock is a cell that is formatted as a time.
type clock struct{ content any }

// keptByHand declares the table of the sheets below. Columns A and B are its key and a number, and C and D are people's own.
// These four are the named table Table1, and Orders stands beside it.
func (w world) keptByHand() *sheets.Queue {
	w.userSheet([]any{"id", "value", "own", "more"})
	w.editUsers(func(tab tabEditor) {
		tab.AddTable("Table1", "A1:D9")
		tab.AddTable("Orders", "K1:L9")
	})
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

// valueOf returns the value of a cell that [world.typeRecords] takes.
func valueOf(cell any) any {
	if formatted, ok := cell.(clock); ok {
		cell = formatted.content
	}
	if formula, ok := cell.(sheetstest.Computed); ok {
		return formula.Value
	}
	return cell
}

// recordsOf returns the rows of the table that results from those of a sheet.
func recordsOf(rows [][]any) (records []string) {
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
	"sum of another table in the last row": {
		{"rent", 2},
		{"food", computed("=SUM(Food[value])", 2.0)},
	},
	"shares of the sheet's own table": {
		{"a", computed("=C2/SUM(Table1[own])", 0.25), 1},
		{"b", computed("=Table1[own]/SUM(Table1[own])", 0.75), 3},
		{"c", computed("=SUMIF(Table1[id],A4,Table1[own])", 0.0), 0},
	},
	"summary of the sheet's own table": {
		{"a", 1, "sum", computed("=SUM(Table1[value])", 3.0)},
		{"b", 2},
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
	"key from a list in another sheet": {
		{"a", 1},
		{computed("=Settings!$A$1&VLOOKUP(C3,Lists!$A$2:$B$9,2,0)", "b"), 2, "x"},
	},
	"key from a helper column": {
		{"a", 1},
		{computed("=LOWER(C3)", "b"), 2, computed("=TRIM(D3)", "B"), " B"},
	},
}

// An ordinary sheet is adopted, takes new rows and edits, and gives Examine nothing to report.
func TestAdoptedRowsAreReadable_OrdinarySheetsAreAdopted(t *testing.T) {
	t.Parallel()
	for name, rows := range ordinarySheets {
		for way, adopted := range map[string]int{"at once": len(rows), "row one first": 1} {
			subtest(t, name+"/"+way, one, func(w world) {
				q := w.keptByHand()
				w.typeRecords(0, rows[:adopted]...)
				assert.Must(w, q.Initialize(w.Context()))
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

// These sheets resemble ordinary ones, but their second row would be misread.
func TestAdoptedRowsAreReadable_MisleadingSheetsAreRefused(t *testing.T) {
	t.Parallel()
	const total, key, time = "the row adds up other rows", "the key comes from a formula", "value is a date or a time"
	ownSum, footer := computed("=SUM(C2:C2)", 5.0), computed("=SUM(Table1[value])", 8.0)
	tests := map[string]struct {
		problem string
		rows    [][]any // below the first record
	}{
		"total of an own column":            {total, [][]any{{"North", nil, ownSum}}},
		"subtotal of an own column":         {total, [][]any{{"North", nil, ownSum}, {"b", 1, 6}}},
		"labelled total of an own column":   {total, [][]any{{"Total", 8, ownSum}, {"b", 1}}},
		"footer":                            {total, [][]any{{"Summe", footer}}},
		"labelled footer above a record":    {total, [][]any{{"Total", footer}, {"b", 1}}},
		"footer above a record":             {total, [][]any{{"Sum", footer}, {"b", 1}}},
		"footer that includes a later row":  {total, [][]any{{"Sum", computed("=SUM(Table1[value])", 9.0)}, {"b", 1}}},
		"average above a record":            {total, [][]any{{"Mean", computed("=AVERAGE(Table1[value])", 4.5)}, {"b", 1}}},
		"own total above a record":          {total, [][]any{{"North", nil, ownSum}, {"b", 1}}},
		"conditional footer":                {total, [][]any{{"Kind a", computed(`=SUMIF(Table1[own],"a",Table1[value])`, 8.0)}}},
		"footer by its own label":           {total, [][]any{{"a's", computed("=SUMIF(Table1[own],A3,Table1[value])", 8.0)}, {"b", 1}}},
		"footer of other columns":           {total, [][]any{{"All", computed("=SUMPRODUCT(Table1[own],Table1[more])", 8.0)}}},
		"labelled total of another table":   {total, [][]any{{"Total", computed("=SUM(Food[value])", 8.0)}, {"b", 1}}},
		"labelled subtotal with a value":    {total, [][]any{{"Sub-total North", 8, ownSum}, {"b", 1}}},
		"key from a fixed cell":             {key, [][]any{{computed("=$K$1&C3", "nx"), 1, "x"}}},
		"key from a fixed cell by a helper": {key, [][]any{{computed("=C3", "nx"), 1, computed("=Users!$K$1&D3", "nx"), "x"}}},
		"time among hours":                  {time, [][]any{{"b", clock{0.3125}}}},
		"key from the row above":            {key, [][]any{{computed("=A2&C3", "ax"), 1, "x"}}},
		"key from a row number":             {key, [][]any{{computed(`="n"&C3`, "n3"), 1, computed("=ROW()", 3.0)}}},
		"key from an array formula":         {key, [][]any{{computed(`="n"&C3`, "n3"), 1, computed("", 3.0)}}},
	}
	for name, tt := range tests {
		subtest(t, name, one, func(w world) {
			q := w.keptByHand()
			w.typeRecords(0, []any{"a", 8, 5})
			w.typeRecords(1, tt.rows...)
			w.wantError(q.Initialize(w.Context()), sheets.CodeSchemaDrift, "3: "+tt.problem)

			w.typeRow(2, 0, "")
			assert.Must(w, q.Initialize(w.Context()))
			w.typeRecords(1, tt.rows[0])
			w.shown(q)
			w.wantRows(usersTitle, append([]string{"a|8|1"}, recordsOf(tt.rows[1:])...)...)
			w.wantInSheet("Not saved: " + tt.problem)

			if tt.problem != time { // A table that has the row as a record keeps it, and Examine names it.
				w.typeRecords(1, []any{valueOf(tt.rows[0][0]), valueOf(tt.rows[0][1]), nil})
				w.shown(q)
				w.typeRecords(1, tt.rows[0])
				w.shown(q)
				w.wantNotes("Users", "")
				w.wantFinding("Users: row 3: A3: " + tt.problem)
			}
		})
	}
}

// A checkbox that was filled down holds FALSE in every row, whether or not that is a record.
func TestAnUntickedCheckboxMakesNoRecord(t *testing.T) {
	t.Parallel()
	sum := computed("=SUM(D2:D2)", 5.0)
	tests := map[string]struct {
		row     []any
		refused bool
	}{
		"subtotal":                    {[]any{"Subtotal", false, nil, sum}, true},
		"subtotal with a remark":      {[]any{"Subtotal", false, "May", sum}, true},
		"subtotal in German":          {[]any{"Zwischensumme", false, nil, sum}, true},
		"subtotal beside a number":    {[]any{"Zwischensumme", false, 7, sum}, true},
		"record beside a summary":     {[]any{"b", false, "sum", sum}, false},
		"ticked record beside a sum":  {[]any{"b", true, nil, sum}, false},
		"unticked record without one": {[]any{"b", false, nil, 6}, false},
	}
	for name, tt := range tests {
		for _, adopt := range []bool{true, false} {
			subtest(t, fmt.Sprint(name, " ", adopt), one, func(w world) {
				w.userSheet([]any{"id", "value", "own", "more"}, []any{"a", false, nil, 5})
				q := w.process(withValue("bool"))
				if !adopt {
					assert.Must(w, q.Initialize(w.Context()))
				}
				w.typeRecords(1, tt.row)

				err := q.Initialize(w.Context())
				if adopt && tt.refused {
					w.wantError(err, sheets.CodeSchemaDrift, "A3: the row adds up other rows")
					return
				}
				assert.Must(w, err)
				w.shown(q)
				if tt.refused {
					w.wantRows(usersTitle, "a|false|1")
					w.wantInSheet("Not saved: the row adds up other rows")
					return
				}
				w.wantRows(usersTitle, "a|false|1", recordsOf([][]any{tt.row})[0])
				w.wantFindings(q)
			})
		}
	}
}

func TestAKeyIsNotTheLabelOfASummary(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.userSheet([]any{"id", "own", "value"}, []any{"a", 5, false}, []any{"North", computed("=SUM(B2:B2)", 5.0), false})
		w.wantError(w.process(withValue("bool")).Initialize(w.Context()), sheets.CodeSchemaDrift, "A3: the row adds up other rows")
	})
}

// Rows inherit the format that a rejected time has left, and people repeat their mistakes.
func TestAdoptedRowsAreReadable_AColumnOfHoursKeepsItsUnit(t *testing.T) {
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
			assert.Must(w, q.Initialize(w.Context()))

			w.typeRecords(0, rows...)
			w.typeRecords(0, []any{"k0", clock{0.3125}})
			w.shown(q)
			w.wantRows(usersTitle, recordsOf(rows)...)
		})
	}
}
