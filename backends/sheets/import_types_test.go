package sheets_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/backends/sheets/tables"
	"github.com/goferry/goferry/internal/assert"
)

func withOwnCheck(c *sheets.Config) {
	c.Tables[0].CheckEdit = func(sheets.Row) error { return nil }
}

// importers has the processes that import edits without the check of [tables.Schema].
var importers = map[string]func(w world, declare func(*sheets.Config)) *sheets.Queue{
	"own check": func(w world, declare func(*sheets.Config)) *sheets.Queue { return w.process(declare, withOwnCheck) },
	"as sheetsq": func(w world, _ func(*sheets.Config)) *sheets.Queue {
		stored, err := w.process().Tables(w.Context())
		assert.Must(w, err)
		return w.process(func(c *sheets.Config) { c.Tables = stored })
	},
}

func TestEditsAreCheckedAgainstDeclaredTypes(t *testing.T) {
	t.Parallel()
	tests := []struct {
		kind           string
		valid, invalid any
		problem        string
	}{
		{"int", 2, "two", "value must be a"},
		{"int", 2, 2.5, "value must be a whole number"},
		{"int", 2, "", "value is blank; fill it in"},
		{"int8,optional", 2, 128, "value must be a whole number from -128 to 127"},
		{"uint", 2, -1, "value must be a whole number, 0 or more"},
		{"float32", 2.5, 1e300, "value must be a number"},
		{"float64", 2.5, true, "value must be a number"},
		{"bool", true, "yes", "value must be TRUE or FALSE"},
		{"time", "2026-03-04", "soon", "value must be a date"},
	}
	for _, tt := range tests {
		for name, importer := range importers {
			subtest(t, fmt.Sprint(tt.kind, " ", tt.invalid, "/", name), one, func(w world) {
				w.userSheet(valueHeader, []any{"a", tt.valid})
				assert.Must(w, w.process(withValue(tt.kind)).Initialize(w.Context()))
				q := importer(w, withValue(tt.kind))
				first, second := line([]any{"a", tt.valid, 1}), line([]any{"b", tt.valid, 1})

				w.typeRow(1, 1, tt.invalid)
				w.typeRow(2, 0, "b", tt.invalid)
				w.shown(q)
				w.wantRows(usersTitle, first)
				w.wantInSheet(line([]any{"a", tt.valid, "Not saved: " + tt.problem}), line([]any{"b", tt.invalid, "Not saved: " + tt.problem}))

				w.typeRow(2, 1, tt.valid)
				w.shown(q)
				w.wantRows(usersTitle, first, second)
			})
		}
	}
}

func TestTheKeyOfANewRowIsCheckedAgainstItsType(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.userSheet(valueHeader, []any{1, 1})
		q := w.process(withValue("int"), withOwnCheck, func(c *sheets.Config) { c.Tables[0].Types["id"] = "int" })
		assert.Must(w, q.Initialize(w.Context()))

		w.typeRow(2, 0, "two", 2)
		w.shown(q)
		w.wantRows(usersTitle, "1|1|1")
		w.wantNotes("Users", "Not saved: id must be a whole number.")
	})
}

func TestNoEditMakesFindFail(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.itemSheet([]any{"sku", "name", "count"}, []any{"a", "A", 1})
		q := w.process(withItems, withOwnCheck, func(c *sheets.Config) { c.Tables[0].Edits = sheets.ImportEdits })
		assert.Must(w, q.Initialize(w.Context()))

		for _, cell := range []any{"two", 2.5, ""} {
			w.edit(func(e *sheetstest.Editor) { e.Tab("Items").Set(1, 2, cell) })
			assert.Must(w, q.SyncProjection(w.Context(), "Items"))
			item, err := tables.Of[Item](tables.NewDB(q)).Find(w.Context(), "a")
			if err != nil || item.Count != 1 {
				w.Fatalf("after %#v: got %v, %v, want a count of 1", cell, item, err)
			}
		}
	})
}

func TestHarmlessBlanksAreImported(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		kind    string
		retired bool // The program no longer has the column, but its type is still stored.
	}{
		"text":           {kind: "string"},
		"optional":       {kind: "int,optional"},
		"retired column": {kind: "int", retired: true},
	} {
		subtest(t, name, one, func(w world) {
			w.userSheet(valueHeader, []any{"a", 1})
			assert.Must(w, w.process(withValue(tt.kind)).Initialize(w.Context()))
			q := w.process(withValue(tt.kind), withOwnCheck, func(c *sheets.Config) {
				if tt.retired {
					c.Tables[0].Columns = []string{"id"}
					delete(c.Tables[0].Types, "value")
				}
			})

			w.typeRow(1, 1, "")
			w.typeRow(2, 0, "b")
			w.typeRow(3, 0, "c", true)
			w.shown(q)
			if tt.kind == "string" {
				w.wantRows(usersTitle, "a||2", "b||1", "c|true|1")
				return
			}
			w.wantRows(usersTitle, "a||2", "b||1")
			w.wantNotes("Users", "Not saved: value must be a whole number.")
		})
	}
}

// The table may have such values from a transaction, or from an edit that an earlier release has saved.
func TestValuesOfAnotherTypeAreFoundAndCanBeCorrected(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.userSheet([]any{"id", "value", "name"}, []any{"a", 1}, []any{"b", 1})
		withName := func(c *sheets.Config) { c.Tables[0].Columns = []string{"id", "value", "name"} }
		unchecked := w.process(withValue("string"), withName, withOwnCheck)
		assert.Must(w, unchecked.Initialize(w.Context()))
		w.typeRow(1, 1, "two")
		w.typeRow(2, 1, "")
		w.shown(unchecked)

		q := w.process(withValue("int"), withName, withOwnCheck)
		assert.Must(w, q.Initialize(w.Context()))
		w.typeRow(1, 2, "Ann")
		w.typeRow(2, 2, "Bob")
		w.shown(q)
		w.wantRows(usersTitle, "a|two|Ann|3", "b||Bob|3")
		w.wantFinding(`Users: row 2: the table's value in column "value" is not of type int`)
		w.wantFinding(`Users: row 3: the table's value in column "value" is not of type int`)

		w.typeRow(1, 1, 2)
		w.typeRow(2, 1, 0)
		w.shown(q)
		w.wantRows(usersTitle, "a|2|Ann|4", "b|0|Bob|4")
		w.wantFindings(q)
	})
}

func TestAProgramsOwnCheckWordsTheNote(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.userSheet(valueHeader)
		q := w.process(withValue("int"), func(c *sheets.Config) {
			c.Tables[0].CheckEdit = func(sheets.Row) error { return errors.New("ask Sales") }
		})
		assert.Must(w, q.Initialize(w.Context()))

		w.typeRow(1, 0, "a", "two")
		w.shown(q)
		w.wantNotes("Users", "Not saved: ask Sales.")
	})
}

// twelveFifty is the number that a typed 12.50 becomes where a point separates hours and minutes.
const twelveFifty = (12 + 50.0/60) / 24

const dottedProblem = "value is a date or a time, but must be a number"

// typePointedTimes enters 12.50 as the value of the first n records, as in a Swedish file.
func (w world) typePointedTimes(n int) {
	w.editUsers(func(tab tabEditor) {
		for row := 1; row <= n; row++ {
			tab.SetRow(row, 0, fmt.Sprint("k", row), twelveFifty)
			tab.Format(row, 1, "hh.mm")
		}
	})
}

func TestATimeWithAPointIsNoNumber(t *testing.T) {
	t.Parallel()
	for _, rows := range []int{1, 4} {
		subtest(t, fmt.Sprint("adoption of ", rows), one, func(w world) {
			w.userSheet(valueHeader)
			w.typePointedTimes(rows)
			w.wantError(w.process(withValue("float64")).Initialize(w.Context()), sheets.CodeSchemaDrift, dottedProblem)
		})
		subtest(t, fmt.Sprint("edit of ", rows), one, func(w world) {
			w.userSheet(valueHeader, []any{"k1", 0.5})
			q := w.process(withValue("float64"))
			assert.Must(w, q.Initialize(w.Context()))

			w.typePointedTimes(rows)
			w.shown(q)
			w.wantRows(usersTitle, "k1|0.5|1")
			w.wantInSheet("Not saved: "+dottedProblem, "with a colon", "You entered: value = 12.50")
		})
	}

	subtest(t, "new column", one, func(w world) {
		w.userSheet(valueHeader)
		w.typePointedTimes(2)
		keyOnly := func(c *sheets.Config) { c.Tables = []sheets.Table{{Name: "Users", Key: "id", Columns: []string{"id"}}} }
		assert.Must(w, w.process(keyOnly, overwriting).Initialize(w.Context()))
		w.wantError(w.process(withValue("float64,optional")).Initialize(w.Context()), sheets.CodeSchemaDrift, dottedProblem)
	})
}

func TestTimesWithAPointThatATableHasAreFound(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.userSheet(valueHeader, []any{"k1", twelveFifty}, []any{"k2", twelveFifty})
		q := w.process(withValue("float64"))
		assert.Must(w, q.Initialize(w.Context()))
		w.typePointedTimes(2)

		w.shown(q)
		w.wantNotes("Users", "")
		w.wantFinding("Users: row 2: B2:B3: "+dottedProblem, "with a colon")

		// If they are durations, a colon says so. A formula needs none.
		w.editUsers(func(tab tabEditor) {
			tab.Set(1, 1, 0.25)
			tab.Format(1, 1, "hh:mm")
			tab.Set(2, 1, computed("=D3-C3", 0.5))
		})
		w.shown(q)
		w.wantRows(usersTitle, "k1|0.25|2", "k2|0.5|2")
		w.wantFindings(q)
	})
}
