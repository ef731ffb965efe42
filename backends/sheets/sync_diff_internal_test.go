package sheets

import (
	"fmt"
	"testing"

	"github.com/goferry/goferry/backends/sheets/internal/grid"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
)

// TestWhatASyncWrites has visible sheets, and what makes them show a table with the rows a, b and c.
func TestWhatASyncWrites(t *testing.T) {
	t.Parallel()
	canonical := newTable(tableRef{keyHeader: "id"}, seen(t,
		[]any{"id", "name", "_version", "hidden"}, []any{"a", "A", 1, "h"}, []any{"b", "B", 2, "h"}, []any{"c", sheetstest.Formula("=A0"), 1}))
	header := []any{"id", "name", "_version"}
	a, b, c := []any{"a", "A", 1}, []any{"b", "B", 2}, []any{"c", nil, 1}
	tests := []struct {
		name string
		rows [][]any
		want string
	}{
		{"the same", [][]any{header, a, b, c}, ""},
		{"the same in another order", [][]any{header, c, a, b}, ""},
		{"nothing yet", [][]any{header}, "insert rows 2-4 A2=a,A,1/b,B,2/c,,1"},
		{"an old row", [][]any{header, {"a", "A", 0}, b, c}, "C2=1"},
		{"a formula", [][]any{header, a, b, {"c", "typed", 1}}, "B4="},
		{"other columns", [][]any{{"name", "note", "id"}, {"x", "n", "a"}, {"B", nil, "b"}, {nil, "n", "c"}}, "A2=A"},
		{"a row that is not in the table", [][]any{header, a, {"z", "Z", 1}, b, c}, "delete rows 3-3"},
		{"the same with a note", [][]any{{"id", "name", "_version", "note"}, a, {"z", "Z", 1, "n"}, b, c}, "A3=,,"},
		{"a row twice", [][]any{header, a, b, {"b", "x", 9}, c}, "delete rows 4-4"},
		{"rows of people", [][]any{header, a, {nil, "note"}, b, c, {nil, "note"}}, ""},
	}
	for _, tt := range tests {
		visible := newTable(tableRef{keyHeader: "id", visible: true}, seen(t, tt.rows...))
		visible.show(canonical)
		if got := longhand(visible.requests()); got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
		}
	}
}

// After a write to a table the response shows whether the keys around it are those that must stand there.
func TestKeysAroundAWrite(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name string
		task Task
		keys []any // from row 1 on
		want bool
	}{
		{"as expected", set("1", "b", 1), []any{"id", "a", "b", "c"}, true},
		{"a row inserted above", set("1", "b", 1), []any{"id", "", "b", "b", "c"}, false},
		{"another row below", set("1", "b", 1), []any{"id", "a", "b", "x"}, false},
		{"another row far away", set("1", "a", 1), []any{"id", "a", "b", "x"}, true},
		{"a new row", put("1", "d"), []any{"id", "a", "b", "c", "d", "a note"}, true},
		{"a new row, elsewhere", put("1", "d"), []any{"id", "a", "b", "c", "", "d"}, false},
	}
	for _, tt := range tests {
		users := usersTable("a", "b", "c")
		users.tab.Title = "Users"
		if err := applyGroup(map[string]*table{"Users": users}, groupOf(tt.task)); err != nil {
			t.Fatal(err)
		}
		var rows [][]any
		for _, key := range tt.keys {
			rows = append(rows, []any{key})
		}
		if got := users.undisturbed(&grid.View{Tabs: map[string]*grid.Tab{"Users": seen(t, rows...)}}); got != tt.want {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
		if !users.undisturbed(&grid.View{}) {
			t.Errorf("%s: a response without the sheet proves nothing", tt.name)
		}
	}
}

// TestWhatAnImportCopies has visible sheets from before there was a queue, and what of them a table gets that
// has the row a.
func TestWhatAnImportCopies(t *testing.T) {
	t.Parallel()
	header := []any{"id", "name", "_version"}
	many := [][]any{{"id"}}
	for i := range importRows + 1 {
		many = append(many, []any{fmt.Sprint("k", i)})
	}
	tests := []struct {
		name     string
		rows     [][]any
		copied   int
		versions int // how many rows had none
		want     string
		lacks    bool // whether the import must go on
	}{
		{"nothing new", [][]any{header, {"a", "x", 7}}, 0, 0, "", false},
		{"a blank sheet", [][]any{{}}, 0, 0, "", false},
		{"rows", [][]any{header, {"b", "B", 4}, {"a", "A", 1}, {"c", "C"}, {nil, "a note"}}, 2, 1, "insert rows 3-4 A3=b,B,4/c,C,1", true},
		{"no versions", [][]any{{"name", "id", "more"}, {"B", 5, "m"}}, 1, 1, "insert rows 3-3 A3=5,B,1", true},
		{"as many as one commit may hold", many, importRows, importRows, "", true},
		{"a cell with an error", [][]any{header, {"b", "B", 1}, {"c", sheetstest.Formula("=A0"), 1}}, 0, 0, `sheets: schema_drift, sheet "Sheet1", row 3: B3: a formula has an error`, true},
		{"a version that is text", [][]any{header, {"b", "B", "one"}}, 0, 0, `sheets: schema_drift, sheet "Sheet1", row 2: C2: _version is not a number`, true},
	}
	for _, tt := range tests {
		to := newTable(tableRef{keyHeader: "id"}, seen(t, header, []any{"a", "A", 1}))
		tab := seen(t, tt.rows...)
		if got := to.lacksRows(tab); got != tt.lacks {
			t.Errorf("%s: rows are missing: got %v, want %v", tt.name, got, tt.lacks)
		}
		var m migration
		table, from := Table{Name: "T", Key: "id", Columns: []string{"id", "name"}}, newTable(tableRef{keyHeader: "id", visible: true}, tab)
		a := adoption{rows: from.order}
		a.skipRowsOf(to)
		copied, err := 0, inspect(table, from)
		if err == nil {
			copied, err = copyRows(&m, table, from, a.rows, to)
		}
		got := longhand(to.requests())
		if err != nil {
			got = err.Error()
		}
		if copied != tt.copied || m.Versions != tt.versions || got != tt.want && copied < importRows {
			t.Errorf("%s: copied %d, %d without a version, by %s, want %d, %d and %s", tt.name, copied, m.Versions, got, tt.copied, tt.versions, tt.want)
		}
	}
	to := newTable(tableRef{keyHeader: "id"}, seen(t, header))
	if to.lacksRows(nil) || !to.lacksRows(seen(t, []any{"name"}, []any{"x"})) || !to.lacksRows(seen(t, header, []any{"a"}, []any{"a"})) {
		t.Error("only a sheet that is gone, or blank, needs no further look")
	}
}
