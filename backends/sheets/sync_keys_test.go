package sheets_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

var nameHeader = []any{"id", "name", "city", "own", "helper"}

// withNames declares the table of a sheet that has nameHeader.
func withNames(policy sheets.EditPolicy) func(*sheets.Config) {
	return func(c *sheets.Config) {
		c.Tables = []sheets.Table{{Name: "Users", Key: "id", Columns: []string{"id", "name", "city"}, Edits: policy}}
	}
}

// joinedRow returns a row of a sheet, counting from 1, whose key joins its name and its city.
func joinedRow(row int, name, city string) []any {
	key := computed(sheetstest.Formula(fmt.Sprintf(`=B%d&"-"&C%[1]d`, row)), name+"-"+city)
	return []any{key, name, city, "mine"}
}

// wantCells compares the first cells of a row of the visible sheet, counting from 0.
func (w world) wantCells(row int, want ...any) {
	w.Helper()
	if got := w.server.Rows(w.id, "Users")[row]; len(got) < len(want) || !slices.Equal(got[:len(want)], want) {
		w.Errorf("row %d: got %v, want it to begin with %v", row, got, want)
	}
}

// The fake computes no formulas, so the key keeps its value only if its formula is gone.
func TestAComputedKeyKeepsItsValue(t *testing.T) {
	t.Parallel()
	const key = "Ann-Oslo"
	tests := map[string]struct {
		formula  sheetstest.Formula
		helper   any
		replaced bool
	}{
		"from the cell":             {`=B2&"-"&C2`, nil, true},
		"from a range":              {`=TEXTJOIN("-",TRUE,$B2:$C2)`, nil, true},
		"by the name of the sheet":  {`=Users!B2&"-"&C2`, nil, true},
		"through a helper":          {`=E2&"-"&C2`, computed("=TRIM(B2)", "Ann"), true},
		"with a cell of row one":    {`=$K$1&B2&"-"&C2`, nil, true},
		"from other cells":          {`="Ann-"&C2`, nil, false},
		"from another sheet":        {`=Old!B2&"-"&C2`, nil, false},
		"a link with a fixed label": {`=HYPERLINK("https://example.com/"&B2,"Ann-Oslo")`, nil, false},
		"an array for all the keys": {`=ARRAYFORMULA(B2:B&"-"&C2:C)`, nil, false},
	}
	for name, tt := range tests {
		for _, policy := range []sheets.EditPolicy{sheets.OverwriteEdits, sheets.ImportEdits} {
			subtest(t, fmt.Sprint(name, "/", policy), one, func(w world) {
				w.userSheet(nameHeader, []any{key, "Ann", "Oslo", "mine", tt.helper}, joinedRow(3, "Bob", "Rome"))
				q := w.process(withNames(policy))
				assert.Must(w, q.Initialize(w.Context()))
				w.typeRow(1, 0, computed(tt.formula, key))

				w.shown(q, update("t1", key, "Anna", 1))
				var want any = computed(tt.formula, key)
				if tt.replaced {
					want = key
				}
				w.wantCells(1, want, "Anna", "Oslo", "mine")
				w.wantCells(2, joinedRow(3, "Bob", "Rome")...)
				w.wantRows(usersTitle, "Ann-Oslo|Anna|Oslo|2", "Bob-Rome|Bob|Rome|1")
				if policy == sheets.ImportEdits {
					w.wantNotes("Users", "")
				}
			})
		}
	}
}

// The sync of a large table reads only the rows that have changed.
func TestAComputedKeyKeepsItsValueInALargeTable(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		rows := [][]any{nameHeader}
		for i := range 501 {
			rows = append(rows, joinedRow(2+i, fmt.Sprint("n", i), "Oslo"))
		}
		w.userSheet(rows...)
		q := w.process(withNames(sheets.OverwriteEdits))
		assert.Must(w, q.Initialize(w.Context()))
		assert.Must(w, q.ResyncProjection(w.Context(), "Users"))

		w.shown(q, update("t1", "n7-Oslo", "Anna", 1))
		w.wantCells(8, "n7-Oslo", "Anna", "Oslo", "mine")
	})
}

func TestAKeyThatIsWrittenToTheWrongRowChangesNoRecord(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.userSheet(nameHeader, []any{"Ann-Oslo", "Ann", "Oslo"}, joinedRow(3, "Bob", "Rome"))
		q := w.process(withNames(sheets.ImportEditsAndDeletes))
		assert.Must(w, q.Initialize(w.Context()))
		w.enqueue(q, update("t1", "Bob-Rome", "Rob", 1))
		w.processAll(q)

		w.beforeWrite(sheetstest.None, func() { w.editUsers(func(tab tabEditor) { tab.InsertRows(1, 1) }) })
		w.shown(q)
		w.shown(q)
		w.wantRows(usersTitle, "Ann-Oslo|Ann|Oslo|1", "Bob-Rome|Rob|Rome|2")
		w.wantInSheet("Ann-Oslo|Ann|Oslo", "Bob-Rome|Rob|Rome", "may have moved during a sync")
	})
}

func TestAPartOfAComputedKeyMayBeBlank(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.userSheet(nameHeader, joinedRow(2, "Ann", "Oslo"))
		q := w.process(withNames(sheets.ImportEdits))
		assert.Must(w, q.Initialize(w.Context()))

		w.typeRow(2, 0, joinedRow(3, "Eve", "")...)
		w.shown(q)
		w.wantRows(usersTitle, "Ann-Oslo|Ann|Oslo|1", "Eve-|Eve||1")
	})
}
