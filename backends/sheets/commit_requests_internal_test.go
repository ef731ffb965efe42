package sheets

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets/internal/fence"
	"github.com/goferry/goferry/internal/assert"
)

// TestWhatTasksWrite has the requests for changes of a table with the keys a, b and c, and then what must
// stand around them: "5:d" is the key d in row 5. In a row without a key may be anything.
func TestWhatTasksWrite(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name         string
		rows         int // of the grid
		tasks        []Task
		want, around string
	}{
		{"a new row", 5, []Task{put("1", "d")}, "insert rows 5-5 A5=d,,1", "4:c 5:d 6:"},
		{"a new row, at the end of the grid", 4, []Task{put("1", "d")}, "append 1 rows insert rows 5-5 A5=d,,1", "4:c 5:d 6:"},
		{"many new rows", 5, []Task{put("1", "d"), put("2", "e"), put("3", "f"), put("4", "g"), put("5", "h")}, "insert rows 5-9 A5=d,,1/e,,1/f,,1/g,,1/h,,1", "4:c 5:d 6:e 8:g 9:h 10:"},
		{"a changed row", 5, []Task{set("1", "b", 1)}, "A3=b,1,2", "2:a 3:b 4:c"},
		{"a row changed twice", 5, []Task{set("1", "b", 1), Update("2", "Users", "id", 2, Row{"id": "b", "_version": 3})}, "A3=b,1,3", "2:a 3:b 4:c"},
		{"the first row removed", 5, []Task{del("1", "a", 1)}, "delete rows 2-2", "1:id 2:b 3:c"},
		{"the last rows removed", 5, []Task{del("1", "b", 1), del("2", "c", 1)}, "delete rows 3-4", "2:a 3:"},
		{"all rows removed", 4, []Task{del("1", "a", 1), del("2", "b", 1), del("3", "c", 1)}, "append 1 rows delete rows 2-4", "1:id"},
		{"something of each", 5, []Task{del("1", "a", 1), set("2", "c", 1), put("3", "d")}, "A4=c,2,2 delete rows 2-2 insert rows 4-4 A4=d,,1", "1:id 2:b 3:c 4:d 5:"},
		{"two rows removed, and what is between them changed", 6, []Task{del("1", "a", 1), del("2", "c", 1), set("3", "b", 1)}, "A3=b,3,2 delete rows 4-4 delete rows 2-2", "1:id 2:b 3: 4:"},
		{"a new row removed again", 5, []Task{put("1", "d"), put("2", "e"), del("3", "d", 1)}, "insert rows 5-5 A5=e,,1", "4:c 5:e 6:"},
		{"nothing", 5, []Task{put("1", "d"), del("2", "d", 1)}, "", ""},
	}
	for _, tt := range tests {
		users := usersTable("a", "b", "c")
		users.tab.Rows = tt.rows
		if err := applyGroup(map[string]*table{"Users": users}, groupOf(tt.tasks...)); err != nil {
			t.Fatalf("%s: %v", tt.name, err)
		}
		if got := longhand(users.requests()); got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
		}
		touched, keys := users.aftermath()
		var around []string
		for _, at := range touched {
			around = append(around, fmt.Sprint(at, ":", keys[at]))
		}
		if got := strings.Join(around, " "); got != tt.around {
			t.Errorf("%s: around it: got %s, want %s", tt.name, got, tt.around)
		}
	}
}

// One request writes at most a hundred new rows, because one of any size could not be divided.
func TestNewRowsAreWrittenInParts(t *testing.T) {
	t.Parallel()
	users := usersTable("a")
	var tasks []Task
	for i := range 201 {
		tasks = append(tasks, put(fmt.Sprint(i), fmt.Sprint("k", i)))
	}
	if err := applyGroup(map[string]*table{"Users": users}, groupOf(tasks...)); err != nil {
		t.Fatal(err)
	}
	assert.Equal(t, shorthand(users.requests()), "room 3+201, write 3:0, write 103:0, write 203:0")
}

// TestWhatACommitWrites has the requests that write rows of the queue, and the ids that the response shall
// show, by which a commit finds out that somebody has moved rows. The queue has a in the rows 2 and 3, b
// in 4 and 5, and c in 6 and 7.
func TestWhatACommitWrites(t *testing.T) {
	t.Parallel()
	a, b, c := queued("a", 1), queued("b", 2), queued("c", 3)
	many := make([]queueRow, 70)
	for i := range many {
		many[i] = a[0]
		many[i].sequence = int64(i + 7)
	}
	tests := []struct {
		name        string
		rows        int // of the grid
		ch          change
		want, shown string
		checked     [2]int64
	}{
		{"nothing", 7, change{}, "", "", [2]int64{}},
		{"the first ones", 7, change{rows: a}, "write 2:0", "A1:A4", [2]int64{2, 3}},
		{"the last ones", 7, change{rows: c}, "write 6:0", "A5:A7", [2]int64{6, 7}},
		{"the last ones, with room below", 8, change{rows: c}, "write 6:0", "A5:A8", [2]int64{6, 7}},
		{"neighbours, in another order", 9, change{rows: slices.Concat(b, a)}, "write 2:0", "A1:A6", [2]int64{2, 5}},
		{"some apart", 9, change{rows: slices.Concat(a, c)}, "write 2:0, write 6:0", "A5:A8", [2]int64{6, 7}},
		{"new ones", 7, change{added: a}, "grow 1, room 8+2, write 8:0", "A7:A10", [2]int64{8, 9}},
		{"new ones, with room", 9, change{added: a}, "room 8+2, write 8:0", "A7:A10", [2]int64{8, 9}},
		{"new ones below changed ones", 9, change{rows: c, added: a}, "write 6:0, room 8+2, write 8:0", "A5:A10", [2]int64{6, 9}},
		{"many", 9, change{added: many}, "room 8+70, write 8:0", "A13:A78", [2]int64{14, 77}},
		{"rows that move", 9, change{rows: a, layout: true}, "write 2:0", "", [2]int64{}},
	}
	for _, tt := range tests {
		st := knowing(slices.Concat(a, b, c)...)
		st.queueID, st.gridRows, st.meta.id = 7, tt.rows, 8
		d := (&Queue{}).draft(st, tt.ch)
		requests := slices.DeleteFunc(d.batch, func(r *sheetsv4.Request) bool {
			return r.UpdateCells != nil && r.UpdateCells.Start.SheetId == 8 || r.InsertDimension != nil && r.InsertDimension.Range.SheetId == 8 || r.AppendDimension != nil && r.AppendDimension.SheetId == 8
		})
		if got := shorthand(requests); got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
		}
		if got := strings.ReplaceAll(strings.Join(d.ranges(st), " "), "'"+queueTitle+"'!", ""); got != tt.shown {
			t.Errorf("%s: the response shows %s, want %s", tt.name, got, tt.shown)
		}
		if got := [2]int64{d.next.CheckedFrom, d.next.CheckedTo}; got != tt.checked {
			t.Errorf("%s: the checksum covers the rows %v, want %v", tt.name, got, tt.checked)
		}
	}
}

// TestNeighbours has what a response may show above and below the rows of the queue that a commit has
// written. Others stand there if somebody has moved rows meanwhile.
func TestNeighbours(t *testing.T) {
	t.Parallel()
	a, b, c := queued("a", 1), queued("b", 2), queued("c", 3)
	tests := []struct {
		name string
		ch   change
		ids  []any // of the rows from the first on
		want bool
	}{
		{"in the middle", change{rows: b}, []any{"", "", "a2", "b1", "b2", "c1"}, true},
		{"another one above", change{rows: b}, []any{"", "", "a1", "b1", "b2", "c1"}, false},
		{"another one below", change{rows: b}, []any{"", "", "a2", "b1", "b2", "c2"}, false},
		{"nothing below", change{rows: b}, []any{"", "", "a2", "b1", "b2"}, false},
		{"below the header", change{rows: a}, []any{"taskId", "a1", "a2", "b1"}, true},
		{"below another row", change{rows: a}, []any{"b1", "a1", "a2", "b1"}, false},
		{"the last ones", change{rows: c}, []any{"", "", "", "", "b2", "c1", "c2"}, true},
		{"not the last ones any more", change{rows: c}, []any{"", "", "", "", "b2", "c1", "c2", "x"}, false},
		{"new ones", change{added: queued("d", 4)}, []any{"", "", "", "", "", "", "c2", "d1", "d2"}, true},
		{"new ones, and one of them twice", change{added: queued("d", 4)}, []any{"", "", "", "", "", "", "c2", "d1", "d2", "d2"}, false},
		{"no rows", change{}, []any{"x"}, true},
	}
	for _, tt := range tests {
		st := knowing(slices.Concat(a, b, c)...)
		tt.ch.assignRows(st)
		var rows [][]any
		for _, id := range tt.ids {
			rows = append(rows, []any{id})
		}
		if got := undisturbed(seen(t, rows...), st, tt.ch); got != tt.want {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
	}
	// Of rows that a process does not hold it knows only that they are not its own.
	st := knowing(c...)
	for id, want := range map[string]bool{"b2": true, "c2": false} {
		if got := undisturbed(seen(t, nil, nil, nil, nil, []any{id}, []any{"c1"}, []any{"c2"}), st, change{rows: c}); got != want {
			t.Errorf("%s above c: got %v, want %v", id, got, want)
		}
	}
}

// Rows are as the last commit left them if they are where they were, and if those that it wrote have its
// checksum.
func TestIntactRows(t *testing.T) {
	t.Parallel()
	rows := slices.Concat(queued("a", 1), queued("b", 2))
	sheet := make([][]any, 5)
	var written [][]any
	for _, r := range rows {
		sheet[r.at-1] = r.values()
		written = append(written, asRead(r.values()))
	}
	f := fence.State{Number: 100, CheckedFrom: 4, CheckedTo: 5}.Sealed(written[2:])
	tests := []struct {
		name string
		edit func()
		from int // the first row that the read shows
		want bool
	}{
		{"nothing changed", func() {}, 2, true},
		{"a row that the commit did not write", func() { sheet[1][13] = "odd" }, 2, true},
		{"a row that it wrote", func() { sheet[4][13] = "odd" }, 2, false},
		{"the same, where the read does not show all of them", func() {}, 5, true},
		{"an id", func() { sheet[4][13], sheet[1][0] = "", "x" }, 2, false},
		{"an id in a row that is not shown", func() {}, 4, true},
	}
	for _, tt := range tests {
		tt.edit()
		last := stateOf(rows...)
		if got := (&Queue{}).intact(f, seen(t, sheet...), tt.from, last); got != tt.want {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
	}
}
