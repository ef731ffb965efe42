package sheets

import (
	"slices"
	"strings"
	"testing"

	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// TestTablesThatCannotBeSetUp has the reason for each table that Initialize refuses before it sends
// anything.
func TestTablesThatCannotBeSetUp(t *testing.T) {
	t.Parallel()
	id := []string{"id"}
	tests := []struct {
		table Table
		want  string // "" if it can be set up
	}{
		{Table{Name: "T", Key: "id", Columns: id}, ""},
		{Table{Name: "T", Key: "id", Columns: []string{"_version", "id"}}, ""},
		{Table{Name: strings.Repeat("n", 100), Key: "id", Columns: id}, ""},
		{Table{Name: strings.Repeat("n", 101), Key: "id", Columns: id}, "the table's name is longer than a title"},
		{Table{Name: strings.Repeat("😀", 51), Key: "id", Columns: id}, "the table's name is longer than a title"},
		{Table{Key: "id", Columns: id}, "the table's name is empty"},
		{Table{Name: "_typed_sheets_x", Key: "id", Columns: id}, "the table's name starts with _typed_sheets_"},
		{Table{Name: "T", Key: "id", Columns: []string{"name"}}, "Key is not one of the columns"},
		{Table{Name: "T", Key: "_version", Columns: []string{"_version"}}, "Key is not one of the columns"},
		{Table{Name: "T", Key: "id", Columns: []string{"id", "a", "a"}}, "a column is there twice, or its name is not allowed"},
		{Table{Name: "T", Key: "id", Columns: []string{"id", ""}}, "a column is there twice, or its name is not allowed"},
	}
	for _, tt := range tests {
		err := tt.table.check()
		if got := detailOf(err); got != tt.want || err != nil && (err.Code != CodeConfiguration || err.Sheet != tt.table.Name) {
			t.Errorf("%+v: got %v, want %q", tt.table, err, tt.want)
		}
	}
}

func detailOf(err *Error) string {
	if err == nil {
		return ""
	}
	return err.Detail
}

// TestTablesInTheMetaSheet has what the meta sheet says of a table, and why nothing can be written to the
// table then.
func TestTablesInTheMetaSheet(t *testing.T) {
	t.Parallel()
	mapping := `{"logicalSheetName":"S","canonicalSheetName":"s1","projectionSheetName":"s2"}`
	tests := []struct{ mapping, migration, want string }{
		{mapping, "", ""},
		{mapping, `{"status":"completed"}`, ""},
		{"", "", `sheets: sheet_not_found, sheet "S": the table is not set up`},
		{mapping, `{"status":"importing"}`, `sheets: sheet_not_found, sheet "S": the table is still being imported`},
		{mapping, "{", `sheets: invalid_meta, sheet "_typed_sheets_meta", row 4: the row does not hold the JSON that belongs there`},
		{"{", "", `sheets: invalid_meta, sheet "_typed_sheets_meta", row 3: the row does not hold the JSON that belongs there`},
		{strings.Replace(mapping, `"S"`, `"T"`, 1), "", `sheets: invalid_meta, sheet "_typed_sheets_meta", row 3: the mapping names another table, or lacks a sheet`},
		{strings.Replace(mapping, "s1", "", 1), "", `sheets: invalid_meta, sheet "_typed_sheets_meta", row 3: the mapping names another table, or lacks a sheet`},
		{strings.Replace(mapping, "s2", "", 1), "", `sheets: invalid_meta, sheet "_typed_sheets_meta", row 3: the mapping names another table, or lacks a sheet`},
	}
	for _, tt := range tests {
		rows := [][]any{{"key", "value"}, {"another", "x"}}
		for _, row := range [][]any{{"sheetMapping:S", tt.mapping}, {"projectionMigration:S", tt.migration}} {
			if row[1] != "" {
				rows = append(rows, row)
			}
		}
		sheets, err := decodeMeta(seen(t, rows...)).ready("S")
		switch {
		case err != nil && err.Error() != tt.want, err == nil && tt.want != "":
			t.Errorf("%s, %s: got %v, want %s", tt.mapping, tt.migration, err, tt.want)
		case err == nil && (sheets.Canonical != "s1" || sheets.Projection != "s2"):
			t.Errorf("%s: got %+v", tt.mapping, sheets)
		}
	}
}

// The first row of a key counts. Known rows are written where they are, and new ones below the last one.
func TestRowsOfTheMetaSheet(t *testing.T) {
	t.Parallel()
	tab := seen(t, []any{"key", "value"}, []any{"b", "old"}, []any{nil, "note"}, []any{"b", "other"}, []any{"a", "old"}, []any{"n", 5})
	for _, tt := range []struct {
		rows int // of the grid
		want string
	}{
		{6, "A5=a,new A2=b,new append 1 rows insert rows 7-8 A7=c,new A8=d,new"},
		{9, "A5=a,new A2=b,new insert rows 7-8 A7=c,new A8=d,new"},
	} {
		tab.Rows = tt.rows
		before := decodeMeta(tab)
		after, requests := before.set(map[string]string{"d": "new", "b": "new", "c": "new", "a": "new"})
		if got := longhand(requests); got != tt.want {
			t.Errorf("%d rows: got %s, want %s", tt.rows, got, tt.want)
		}
		if before.rows["b"] != (metaRow{2, "old"}) || before.rows["c"].at != 0 || before.last != 6 {
			t.Errorf("the sheet from before has changed: %+v", before)
		}
		if after.rows["b"] != (metaRow{2, "new"}) || after.rows["d"] != (metaRow{8, "new"}) || after.last != 8 || after.gridRows != max(7, tt.rows)+2 {
			t.Errorf("after it: got %+v", after)
		}
	}
	if same, requests := decodeMeta(tab).set(nil); len(requests) != 0 || same.gridRows != 9 {
		t.Errorf("nothing to write: got %s, and %d rows", longhand(requests), same.gridRows)
	}
}

// TestFieldsThatATableLacks has tasks for a table with the key id and the column name.
func TestFieldsThatATableLacks(t *testing.T) {
	t.Parallel()
	table := sheetMapping{Logical: "S", Key: "id", Columns: []string{"id", "name"}}
	legacy := sheetMapping{Logical: "S"}
	tests := []struct {
		task         Task
		want, others string // others is for a table that another kind of writer set up
	}{
		{Insert("1", "S", "id", Row{"id": "a", "name": "x", "_version": 1}), "", ""},
		{Insert("1", "S", "name", Row{"name": "x", "_version": 1}), `the key column is "id", not "name"`, ""},
		{Insert("1", "S", "id", Row{"id": "a", "b": 1, "a": 1, "_version": 1}), `the table has no column "a"`, ""},
		{Task{KeyHeader: "id", Payload: "{"}, "payload does not fit its operation", ""},
	}
	for _, tt := range tests {
		err := table.admit(tt.task)
		if got, others := detailOf(err), detailOf(legacy.admit(tt.task)); got != tt.want || others != tt.others || err != nil && (err.Code != CodeInvalidTask || err.Sheet != "S") {
			t.Errorf("%s: got %v and %q, want %q and %q", tt.task.Payload, err, others, tt.want, tt.others)
		}
	}
}

// TestObstacles has batches for a spreadsheet with room for a hundred cells more. What does not fit is
// named before anybody tries it again.
func TestObstacles(t *testing.T) {
	t.Parallel()
	view := &grid.View{Tabs: map[string]*grid.Tab{
		"Large": {ID: 1, Title: "Large", Rows: 9_994_900, Cols: 1},
		"Tall":  {ID: 2, Title: "Tall", Rows: 50, Cols: 50},
		"Wide":  {ID: 3, Title: "Wide", Rows: 24, Cols: 100},
		"Left":  {ID: 4, Title: "Left", Rows: 10, Cols: 10},
	}}
	const full = "sheets: too_large: the spreadsheet is full: it may have 10,000,000 cells, and blank ones count; remove sheets, rows or columns"
	tests := []struct {
		name     string
		requests []*sheetsv4.Request
		want     string
	}{
		{"nothing", nil, ""},
		{"cells that are there", []*sheetsv4.Request{grid.Write(2, 1, 0, [][]any{{"x"}}), grid.DeleteRows(2, 1, 1)}, ""},
		{"a sheet that fits", []*sheetsv4.Request{grid.AddTab(9, "New", 10, 10, false)}, ""},
		{"a sheet that does not", []*sheetsv4.Request{grid.AddTab(9, "New", 101, 1, false)}, full},
		{"a title in another case", []*sheetsv4.Request{grid.AddTab(9, "TALL", 1, 1, false)}, `sheets: system_sheet_name_collision, sheet "Tall": a sheet that is needed has the same title but for the case: rename this one`},
		{"a row that fits", grid.Room(3, 25, 1, 25), ""},
		{"two rows that do not", grid.Room(3, 1, 2, 24), full},
		{"rows at the end of the grid", grid.Room(3, 25, 1, 24), full},
		{"columns that fit", []*sheetsv4.Request{grid.AddColumns(2, 2)}, ""},
		{"columns that do not", []*sheetsv4.Request{grid.AddColumns(2, 3)}, full},
		{"columns between others that fit", []*sheetsv4.Request{grid.InsertColumns(2, 1, 2, 50)}, ""},
		{"columns between others that do not", []*sheetsv4.Request{grid.InsertColumns(2, 1, 3, 50)}, full},
		{"rows of a sheet that is gone", slices.Concat(grid.Room(77, 9, 9000, 1), grid.Room(77, 9, 9000, 20)), ""},
	}
	for _, tt := range tests {
		got := ""
		if err := obstacleOf(view, tt.requests, grid.CellLimit(view.Cells())); err != nil {
			got = err.Error()
		}
		if got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
		}
	}
}

// Only a sheet whose cells, rows or columns a batch changes can be the reason why the batch is refused.
func TestWhichSheetsARequestEdits(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name    string
		request func(id int64) *sheetsv4.Request
		want    bool
	}{
		{"cells", func(id int64) *sheetsv4.Request { return grid.Write(id, 1, 0, nil) }, true},
		{"columns at the end", func(id int64) *sheetsv4.Request { return grid.AddColumns(id, 1) }, true},
		{"columns", func(id int64) *sheetsv4.Request { return grid.InsertColumns(id, 1, 1, 5) }, true},
		{"rows", func(id int64) *sheetsv4.Request { return grid.DeleteRows(id, 1, 1) }, true},
		{"a title", func(id int64) *sheetsv4.Request { return grid.Rename(id, "x") }, false},
		{"a range", func(id int64) *sheetsv4.Request {
			return &sheetsv4.Request{UpdateCells: &sheetsv4.UpdateCellsRequest{Range: &sheetsv4.GridRange{SheetId: id}}}
		}, false},
	}
	for _, tt := range tests {
		if got := edits(tt.request(5), 5); got != tt.want {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
		if edits(tt.request(6), 5) {
			t.Errorf("%s of another sheet count", tt.name)
		}
	}
}
