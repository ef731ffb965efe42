package sheets_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

// typeRow enters values in the visible sheet of the users. Rows and columns count from 0.
func (w world) typeRow(row, col int, values ...any) {
	w.Helper()
	w.edit(func(e *sheetstest.Editor) { e.Tab("Users").SetRow(row, col, values...) })
}

func withPhone(c *sheets.Config) { c.Tables[0].Columns = []string{"id", "name", "phone"} }

func TestANewColumnKeepsPeoplesValues(t *testing.T) {
	t.Parallel()
	each(t, func(w world) {
		old := w.start()
		w.shown(old, people("a", "b", "c")...)
		w.typeRow(0, 3, "Phone")
		w.typeRow(1, 0, "c", "C", 1, "0333")
		w.typeRow(3, 0, "a", "A", 1, 111)
		w.typeRow(4, 0, "z", nil, nil, 999)
		next := w.process(withPhone)
		w.wantError(next.Initialize(w.Context()), sheets.CodeSchemaDrift, `"Phone"`)
		w.typeRow(0, 3, "phone")
		w.wantError(next.Initialize(w.Context()), sheets.CodeSchemaDrift, "row 5")
		w.typeRow(4, 0, "")
		assert.Must(w, next.Initialize(w.Context()))
		w.shown(old)
		w.wantRows(usersTitle, "a|A|1|111", "b|B|1", "c|C|1|0333")
		w.wantRows("Users", "c|C|1|0333", "b|B|1", "a|A|1|111", "|||999")
	})
}

func TestANewColumnBeyondOneRequestIsRefused(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		const rows = 40 // 2 MB in all.
		old, long := w.large(rows), strings.Repeat("x", 50_000)
		w.typeRow(0, 3, "phone")
		for row := range rows {
			w.typeRow(1+row, 3, long)
		}
		both := func() [][]any { return append(w.server.Rows(w.id, "Users"), w.server.Rows(w.id, usersTitle)...) }
		before, next := both(), w.process(withPhone)
		w.wantError(next.Initialize(w.Context()), sheets.CodeSchemaDrift, `["phone"] hold more than one request`)
		assert.Must(w, old.ResyncProjection(w.Context(), "Users"))
		if !reflect.DeepEqual(both(), before) {
			w.Fatal("the refused column changed a sheet")
		}

		w.typeRow(0, 3, "old phone") // The remedy that the error names.
		assert.Must(w, next.Initialize(w.Context()))
		assert.Must(w, next.ResyncProjection(w.Context(), "Users"))
		if !reflect.DeepEqual(both()[1:1+rows], before[1:1+rows]) {
			w.Fatal("the renamed column lost values")
		}
	})
}

func TestAdoptionRefusesWhatItWouldMiss(t *testing.T) {
	t.Parallel()
	for want, header := range map[string][]any{`"Name"`: {"id", "Name"}, `"name "`: {"id", "name "}, `"ID"`: {"ID", "name"}, "must be in row 1": nil} {
		one(t, func(w world) {
			w.edit(func(e *sheetstest.Editor) { e.AddTab("Users").SetRow(0, 0, header...) })
			w.typeRow(1, 0, "a", "Ann", 111)
			w.wantError(w.process().Initialize(w.Context()), sheets.CodeSchemaDrift, want)
			w.typeRow(0, 0, "id", "name", "phone")
			q := w.process(withPhone, overwriting)
			assert.Must(w, q.Initialize(w.Context()))
			rows, err := q.ReadCanonical(w.Context(), "Users")
			if got := fmt.Sprint(rows); err != nil || got != "[map[_version:1 id:a name:Ann phone:111]]" {
				t.Errorf("%s: got %s, %v", want, got, err)
			}
		})
	}
}

func TestColumnTypesAreStored(t *testing.T) {
	t.Parallel()
	each(t, func(w world) {
		declare := func(types map[string]string) error {
			defer quiet()
			return w.process(func(c *sheets.Config) { c.Tables[0].Types = types }).Initialize(w.Context())
		}
		w.wantError(declare(map[string]string{"name": "text"}), sheets.CodeConfiguration, `unknown type "text"`)
		assert.Must(w, declare(map[string]string{"id": "int8", "name": "string"}))
		assert.Must(w, declare(map[string]string{"id": "int"}))
		assert.Must(w, declare(nil))
		if got, err := w.process().Tables(w.Context()); err != nil || fmt.Sprint(got[1].Types) != "map[id:int name:string]" {
			w.Errorf("got %+v, %v, want the latest type of each column", got, err)
		}
	})
}
