package sheets_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

// TestExamine lets people break one thing at a time in a queue in which nothing is wrong.
func TestExamine(t *testing.T) {
	t.Parallel()
	const (
		restore = ": copy it back from a copy of an earlier version (restoring a version undoes later writes)"
		repair  = ": stop all writers, then call RepairFence (sheetsq repair)"
		anew    = ": write the header again, in any column, or delete the sheet: SyncProjection recreates it"
	)
	tests := []struct {
		name string
		edit func(*sheetstest.Editor)
		want []string
	}{
		{"nothing", func(*sheetstest.Editor) {}, nil},
		{"rows of a table", func(e *sheetstest.Editor) {
			for i, row := range [][]any{
				{"u1", "Bob", 1}, {nil, "Cy", 1}, {"u4", "Dee", "one"}, {nil, "a remark"}, {sheetstest.Formula("=A0"), "Eve", 1}, {"u1", "Fay", 1}, {"u4", "Gil", 1},
			} {
				e.Tab(usersTitle).SetRow(2+i, 0, row...)
			}
		}, []string{
			usersTitle + ": row 3: the key is that of row 2, too: delete one of the rows",
			usersTitle + ": row 4: the key is blank: write the key, or delete the row",
			usersTitle + ": row 5: _version is not a number: write the number that it had, or 1",
			usersTitle + ": row 7: the key is the error of a formula: write the key as text",
			usersTitle + ": row 8: the key is that of row 2, too: delete one of the rows",
			usersTitle + ": row 9: the key is that of row 5, too: delete one of the rows",
		}},
		{"a key header", func(e *sheetstest.Editor) { e.Tab(usersTitle).Set(0, 0, "ID") }, []string{usersTitle + `: row 1: the header lacks "id" or "_version": copy the header back from a copy of an earlier version (restoring a version undoes later writes)`}},
		{"a version header", func(e *sheetstest.Editor) { e.Tab(usersTitle).Set(0, 2, "v") }, []string{usersTitle + `: row 1: the header lacks "id" or "_version": copy the header back from a copy of an earlier version (restoring a version undoes later writes)`}},
		{"a header twice", func(e *sheetstest.Editor) { e.Tab(usersTitle).Set(0, 3, "name") }, []string{usersTitle + ": row 1: the header of column D is there twice: copy the header back from a copy of an earlier version (restoring a version undoes later writes)"}},
		{"a table", func(e *sheetstest.Editor) { e.Tab(usersTitle).Delete() }, []string{usersTitle + ": the sheet is gone" + restore + "; to drop the table, remove its rows from " + metaTitle}},
		{"rows of the queue", func(e *sheetstest.Editor) {
			e.Tab(queueTitle).Set(1, colTransaction, nil)
			e.Tab(queueTitle).SetRow(2, 0, "x-1", "x", 0, 9, "pending", "insert", "Users", "id", "u9", nil, "{}", 0)
		}, []string{
			queueTitle + ": row 2: the row belongs to no transaction" + restore + ", or delete it",
			queueTitle + ": row 3: payload does not fit the operation: copy the row back from a copy of an earlier version (restoring a version undoes later writes), or discard its transaction when that has failed",
		}},
		{"the header of the queue", func(e *sheetstest.Editor) { e.Tab(queueTitle).Set(0, colStatus, "state") }, []string{queueTitle + ": row 1: the header is not the queue's" + restore}},
		{"the queue", func(e *sheetstest.Editor) { e.Tab(queueTitle).Delete() }, []string{queueTitle + ": the sheet is gone" + restore}},
		{"the meta sheet", func(e *sheetstest.Editor) { e.Tab(metaTitle).Delete() }, []string{metaTitle + ": the sheet is gone" + restore}},
		{"the fence", func(e *sheetstest.Editor) { e.Tab(fenceTitle).Set(1, 0, 1) }, []string{fenceTitle + ": row 2: the fence was edited" + repair}},
		{"the sheet of the fence", func(e *sheetstest.Editor) { e.Tab(fenceTitle).Delete() }, []string{fenceTitle + ": the sheet is gone" + repair}},
		{"the meta sheet and the fence", func(e *sheetstest.Editor) { e.Tab(metaTitle).Delete(); e.Tab(fenceTitle).Delete() }, []string{
			fenceTitle + ": the sheet is gone" + repair, metaTitle + ": the sheet is gone" + restore,
		}},
		{"the queue and the fence", func(e *sheetstest.Editor) { e.Tab(queueTitle).Delete(); e.Tab(fenceTitle).Delete() }, []string{
			fenceTitle + ": the sheet is gone" + repair, queueTitle + ": the sheet is gone" + restore,
		}},
		{"a mapping", func(e *sheetstest.Editor) { e.Tab(metaTitle).Set(4, 1, "{") }, []string{
			metaTitle + ": row 5: the row does not hold the JSON that belongs there: copy the row back from a copy of an earlier version (restoring a version undoes later writes)",
			usersTitle + ": no table uses the sheet: delete it if its rows are not needed",
		}},
		{"an import", func(e *sheetstest.Editor) { e.Tab(metaTitle).Set(2, 1, `{"status":"importing"}`) }, []string{"Users: the table is still being imported: call Initialize with the table"}},
		{"a visible sheet", func(e *sheetstest.Editor) { e.Tab("Users").Delete() }, []string{"Users: the visible sheet is gone: call SyncProjection, which recreates it"}},
		{"a visible header", func(e *sheetstest.Editor) { e.Tab("Users").Set(0, 0, "ID") }, []string{`Users: row 1: the header lacks the column "id"` + anew}},
		{"a visible sheet that is protected", func(e *sheetstest.Editor) { e.Tab("Users").Protect() }, []string{"Users: this account may not edit the sheet: add it to the editors of the protected ranges"}},
		{"protections", func(e *sheetstest.Editor) {
			e.Tab(queueTitle).Unprotect()
			e.Tab(metaTitle).Protect()
		}, []string{
			metaTitle + ": this account may not edit the sheet: add it to the editors of the protected sheet, or run under the account that made it",
			queueTitle + ": the sheet is not protected: call Initialize, or protect it",
		}},
	}
	for _, test := range tests {
		subtest(t, test.name, one, func(w world) {
			q := w.start()
			w.enqueue(q, insert("t1", "u1", "Ann"))
			w.processAll(q)
			w.edit(test.edit)
			w.wantFindings(q, test.want...)
		})
	}
}

func (w world) wantFindings(q *sheets.Queue, want ...string) {
	w.Helper()
	findings, err := q.Examine(w.Context())
	assert.Must(w, err)
	var got []string
	for _, f := range findings {
		got = append(got, f.String())
	}
	if !slices.Equal(got, want) {
		w.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// Internal sheets that somebody has shown are a finding, unless the process is to show them.
func TestExamineHiddenSheets(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.start()
		var want []string
		for _, title := range []string{w.canonical("Orders"), usersTitle, fenceTitle, metaTitle, queueTitle} {
			want = append(want, title+": the sheet is not hidden: call Initialize, or hide it")
		}
		w.unhide()
		w.wantFindings(q, want...)
		w.wantFindings(w.process(func(c *sheets.Config) { c.ShowInternal = true }))
	})
}

// A spreadsheet that is nearly full is a finding while there is still time to do something about it.
func TestExamineSizes(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.start()
		free := int64(8_000_000)
		for _, tab := range w.server.Tabs(w.id) {
			free -= tab.GridProperties.RowCount * tab.GridProperties.ColumnCount
		}
		w.grow(free/100*100 - 100)
		w.wantFindings(q)
		w.edit(func(e *sheetstest.Editor) { e.AddTab("More") }) // With 26,000 cells.
		w.wantFindings(q, fmt.Sprintf("%d of 10000000 cells are in use, blank ones included: delete blank rows and columns, or call Cleanup", 8_000_000-free%100-100+26_000))
	})
}

func TestExamineAnOldFence(t *testing.T) {
	t.Parallel()
	each(t, func(w world) {
		q := w.start()
		old := w.server.Rows(w.id, fenceTitle)[1]
		w.enqueue(q, insert("t1", "u1", "Ann"))
		w.edit(func(e *sheetstest.Editor) { e.Tab(fenceTitle).SetRow(1, 0, old...) })
		findings, err := q.Examine(w.Context())
		assert.Must(w, err)
		if len(findings) != 1 || !strings.HasPrefix(findings[0].String(), fenceTitle+": row 2: the fence went back: ") {
			w.Errorf("got %v, want the fence that went back", findings)
		}
	})
}

func TestExamineACopyAndABlankSpreadsheet(t *testing.T) {
	t.Parallel()
	each(t, func(w world) {
		w.start()
		quiet()
		id, err := w.server.Copy(w.id)
		assert.Must(w, err)
		service, err := w.server.Service(w.Context())
		assert.Must(w, err)
		for id, want := range map[string]string{id: "the spreadsheet is a copy", w.server.Create("blank"): "there is no queue"} {
			findings, err := sheets.Open(service, id, sheets.Config{}).Examine(w.Context())
			assert.Must(w, err)
			if len(findings) != 1 || !strings.HasPrefix(findings[0].Problem, want) {
				w.Errorf("got %v, want %s", findings, want)
			}
		}
	})
}

// The tables of another kind of writer have the key column that the process was told, or else "id".
func TestTables(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		people := sheets.Table{Name: "People", Key: "email", Columns: []string{"email", "id"}}
		q := w.process(func(c *sheets.Config) { c.Tables = []sheets.Table{people, orders} })
		wantTables := func(q *sheets.Queue, want string) {
			w.Helper()
			tables, err := q.Tables(w.Context())
			assert.Must(w, err)
			got := ""
			for _, table := range tables {
				got += fmt.Sprint(table.Name, " by ", table.Key, " ", table.Columns, " ")
			}
			if got != want {
				w.Errorf("got %q, want %q", got, want)
			}
		}
		assert.Must(w, w.process(func(c *sheets.Config) { c.Tables = nil }).Initialize(w.Context()))
		wantTables(q, "")
		assert.Must(w, q.Initialize(w.Context()))
		wantTables(q, "Orders by id [id total _version] People by email [email id _version] ")
		w.edit(func(e *sheetstest.Editor) {
			for i, row := range w.server.Rows(w.id, metaTitle) {
				if row[0] == "sheetMapping:People" {
					e.Tab(metaTitle).Set(i, 1, fmt.Sprintf(`{"logicalSheetName":"People","canonicalSheetName":%q,"projectionSheetName":"People"}`, w.canonical("People")))
				}
			}
		})
		wantTables(q, "Orders by id [id total _version] People by email [email id _version] ")
		wantTables(w.process(), "Orders by id [id total _version] People by id [email id _version] ")
	})
}

// A fence of an earlier epoch is outdated whatever its commit number.
func TestTheEpochOfTheMirrorIsCompared(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.start()
		w.editMeta("fence", `"epoch":1`, `"epoch":2`)
		_, err := q.Submit(w.Context(), people("a")[0])
		w.wantCode(err, sheets.CodeFenceRewound)
		if findings, err := q.Examine(w.Context()); err != nil || len(findings) != 1 || findings[0].Sheet != fenceTitle {
			t.Errorf("got %v, %v, want a finding about the fence", findings, err)
		}
	})
}
