package sheets_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

// People edit, move, undo and return to old copies between any two requests, while the program writes
// and calls fail. Law NoInventedEdits: the table gets no value that nobody entered for that row and
// column. Law NoSilentLossOfEdits: no input disappears without a note, unless it was made after the
// last read before the write that hit it.
func TestSimulatedPeopleAtAnyTime(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) { rapid.SyncTest(rt, simulateOffice) })
}

type cellOf struct{ key, column string }

// office is a visible sheet with people in it, and what they have done.
type office struct {
	world
	rt      *rapid.T
	n       int
	meant   map[any]cellOf   // every value that a person or the program has entered
	stored  map[cellOf][]any // the successive values in the table
	emptied map[cellOf]bool  // cells that may be blank in the table; the key's if the row may be missing
	removed map[string]bool  // by the program

	inputs  map[any]bool    // values in the sheet, and whether they are newer than the last read
	blanked map[cellOf]bool // the same for cleared cells and deleted rows
	moved   bool            // rows or columns, since the last read
	owed    string          // why a note must still appear
	undo    map[any]any     // the last deleted row, by header
	copied  [][]any
}

func simulateOffice(rt *rapid.T) {
	o := &office{
		world: newWorld(rt, sheetstest.Options{TB: rt}), rt: rt, meant: map[any]cellOf{}, stored: map[cellOf][]any{},
		emptied: map[cellOf]bool{}, removed: map[string]bool{}, inputs: map[any]bool{}, blanked: map[cellOf]bool{},
	}
	defer o.close()
	q := o.process(withCity(sheets.ImportEditsAndDeletes))
	assert.Must(o, q.Initialize(o.Context()))
	o.shown(q, o.insert(), o.insert(), o.insert())
	o.typeRow(0, 6, "memo")
	o.editUsers(func(tab tabEditor) { tab.InsertRows(4, 5) })
	kinds := []sheetstest.Kind{"", "", "", "", "", sheetstest.TooManyRequests, sheetstest.CutAnswer, sheetstest.Forbidden}
	for range 4 {
		o.program(q)
		budget := 5 // of actions and faults, so that the sync ends
		o.server.SetFaults(func(c sheetstest.Call) (f sheetstest.Fault) {
			o.observe()
			for budget > 0 && o.draw(4) < map[bool]int{true: 2, false: 1}[c.Write] {
				budget--
				o.act()
			}
			if !c.Write {
				o.seen()
			} else if f.Kind = kinds[o.draw(len(kinds))]; f.Kind != "" {
				if budget--; budget < 0 {
					f.Kind = ""
				}
			}
			return f
		})
		_ = q.SyncProjection(o.Context(), "Users") // A denied call stands for a crash.
		o.server.SetFaults(nil)
		o.observe()
	}
	o.shown(q)
	if o.observe(); o.owed != "" {
		rt.Fatalf("no note after %s", o.owed)
	}
}

func withCity(policy sheets.EditPolicy) func(*sheets.Config) {
	return func(c *sheets.Config) {
		c.Tables = []sheets.Table{{Name: "Users", Key: "id", Columns: []string{"id", "name", "city", "_version"}, Edits: policy}}
	}
}

func (o *office) draw(n int) int { return rapid.IntRange(0, n-1).Draw(o.rt, "choice") }

// value returns a new value for a cell, or a new key.
func (o *office) value(key, column string) string {
	o.n++
	v := fmt.Sprintf("<%d>", o.n)
	if o.meant[v] = (cellOf{key, column}); column == "id" {
		o.meant[v] = cellOf{v, column}
	}
	return v
}

func (o *office) insert() sheets.Transaction {
	key := o.value("", "id")
	row := sheets.Row{"id": key, "name": o.value(key, "name"), "city": o.value(key, "city"), "_version": 1}
	return sheets.Transaction{ID: key, Tasks: []sheets.Task{sheets.Insert(key, "Users", "id", row)}}
}

func (o *office) program(q *sheets.Queue) {
	rows := o.sheet(usersTitle)[1:]
	tx := o.insert()
	if what := o.draw(5); what < 4 && len(rows) > 0 {
		row := rows[o.draw(len(rows))]
		key, version := row[0].(string), row[3].(float64)
		if tx = update(tx.ID, key, o.value(key, "name"), version); what == 3 {
			tx, o.removed[key] = remove(tx.ID, key, "", version), true
		}
	}
	o.enqueue(q, tx)
	o.processAll(q)
	if o.draw(5) == 4 {
		time.Sleep(8 * 24 * time.Hour)
		_, err := q.Cleanup(o.Context(), sheets.CleanupOptions{})
		assert.Must(o, err)
	}
}

// sheet returns the rows of a sheet, all seven columns wide.
func (w world) sheet(title string) [][]any {
	rows := w.server.Rows(w.id, title)
	for i, row := range rows {
		rows[i] = append(row, make([]any, 7-len(row))...)
	}
	return rows
}

// act is one action of a person.
func (o *office) act() {
	rows := o.sheet("Users")
	header, at := rows[0], 1+o.draw(len(rows))
	rows = append(rows, make([]any, 7))
	column := []string{"name", "city", "memo"}[o.draw(3)]
	id, c := slices.Index(header, "id"), slices.Index(header, any(column))
	key, _ := rows[at][id].(string)
	enter := func(c int, key string) {
		rows[at][c] = o.value(key, header[c].(string))
		o.inputs[rows[at][c]] = true
	}
	action := rapid.SampledFrom([]string{"drag column", "type", "insert", "swap", "delete", "undo", "clear", "type", "copy", "return"}).Draw(o.rt, "action")
	height := len(rows)
	switch {
	case action == "type" && key != "":
		enter(c, key)
		delete(o.blanked, cellOf{key, column})
	case action == "clear" && key != "" && rows[at][c] != nil && column != "memo":
		rows[at][c], o.emptied[cellOf{key, column}], o.blanked[cellOf{key, column}] = nil, true, true
	case action == "insert":
		rows, o.moved = slices.Insert(rows, at, make([]any, 7)), true
		enter(id, "")
		key = rows[at][id].(string)
		enter(c, key)
		o.emptied[cellOf{key, "name"}], o.emptied[cellOf{key, "city"}] = true, true
	case action == "delete" && key != "":
		o.undo, o.moved = map[any]any{}, true
		for c, name := range header {
			o.undo[name] = rows[at][c]
		}
		rows = slices.Delete(rows, at, at+1)
		o.emptied[cellOf{key, "id"}], o.blanked[cellOf{key, "id"}] = true, true
	case action == "undo" && o.undo != nil:
		rows = slices.Insert(rows, at, make([]any, 7))
		for c, name := range header {
			rows[at][c] = o.undo[name]
		}
		o.inputs[rows[at][id]], o.undo, o.moved = true, nil, true
	case action == "swap":
		rows[at], rows[1], o.moved = rows[1], rows[at], true
	case action == "drag column":
		other := o.draw(7)
		for _, row := range rows {
			row[c], row[other], o.moved = row[other], row[c], true
		}
	case action == "copy":
		o.copied = o.sheet("Users")
	case action == "return" && o.copied != nil:
		rows, o.copied, o.undo, o.owed = o.copied, nil, nil, ""
		clear(o.blanked)
		assert.Must(o, o.server.Edit(o.id, func(e *sheetstest.Editor) {
			e.Tab("Users").Delete()
			e.AddTab("Users")
		}))
	}
	assert.Must(o, o.server.Edit(o.id, func(e *sheetstest.Editor) {
		if action != "return" && len(rows) < height {
			e.Tab("Users").DeleteRows(at, 1)
		} else if len(rows) > height {
			e.Tab("Users").InsertRows(at, 1)
		}
		for i, row := range rows {
			e.Tab("Users").SetRow(i, 0, row...)
		}
	}))
	for v := range o.inputs { // People may destroy their own input.
		if !slices.Contains(slices.Concat(rows...), v) {
			delete(o.inputs, v)
		}
	}
	for cell := range o.blanked {
		if row := rowWith(rows, cell.key); (row == nil) != (cell.column == "id") {
			delete(o.blanked, cell)
		}
	}
}

func rowWith(rows [][]any, key string) []any {
	id := slices.Index(rows[0], "id")
	if at := slices.IndexFunc(rows, func(row []any) bool { return row[id] == key }); at > 0 {
		return rows[at]
	}
	return nil
}

// seen notes that a request has followed what people did.
func (o *office) seen() {
	o.moved = false
	for v := range o.inputs {
		o.inputs[v] = false
	}
	for cell := range o.blanked {
		o.blanked[cell] = false
	}
}

// observe checks what the last request has done.
func (o *office) observe() {
	defer o.seen()
	o.observeTable()
	rows := o.sheet("Users")
	text, note := fmt.Sprint(rows), slices.Index(rows[0], "_sync_note")
	o.rt.Log(text)
	lost := func(what string, late bool) {
		switch {
		case o.moved && !late:
			o.owed = "a misplaced write destroyed " + what
		case !late:
			o.rt.Fatalf("%s is gone without a note", what)
		}
	}
	for v, late := range o.inputs {
		cell := o.meant[v]
		saved := cell.column != "id" && slices.Contains(o.stored[cell], v) || cell.column == "id" && o.removed[cell.key]
		if !slices.Contains(slices.Concat(rows...), v) {
			if delete(o.inputs, v); !saved && !strings.Contains(text, fmt.Sprint(v)) {
				lost(fmt.Sprint("the input ", v), late)
			}
		}
	}
	for cell, late := range o.blanked {
		row, values := rowWith(rows, cell.key), o.stored[cell]
		switch {
		case len(values) == 0 || values[len(values)-1] == nil:
			delete(o.blanked, cell)
		case row != nil && row[slices.Index(rows[0], any(cell.column))] != nil:
			noted := func(other []any) bool { return other[note] != nil && slices.Contains(other, any(cell.key)) } // The key may repeat.
			if delete(o.blanked, cell); !slices.ContainsFunc(rows, noted) {
				lost(fmt.Sprint("the removal of ", cell), late)
			}
		}
	}
	if strings.Contains(text, "may have moved") || strings.Contains(text, "Restored") {
		o.owed = ""
	}
}

func (o *office) observeTable() {
	rows := o.sheet(usersTitle)
	for _, cell := range o.meant {
		for c, column := range []string{"id", "name", "city"} {
			var v any
			cell, row := cellOf{cell.key, column}, rowWith(rows, cell.key)
			if row != nil {
				v = row[c]
			}
			values := o.stored[cell]
			if row == nil && (c > 0 || len(values) == 0) || len(values) > 0 && values[len(values)-1] == v {
				continue
			}
			if v == nil && !o.emptied[cell] && !o.removed[cell.key] || v != nil && (o.meant[v] != cell || c > 0 && slices.Contains(values, v)) {
				o.rt.Fatalf("%v became %v after %v, which nobody entered", cell, v, values)
			}
			o.stored[cell] = append(values, v)
		}
	}
	for _, row := range rows[1:] {
		if o.meant[row[0]].column != "id" {
			o.rt.Fatalf("nobody entered the key %v", row[0])
		}
	}
}
