package sheets_test

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

// wantSelected compares a linearizable read of users with the sheet.
func (w world) wantSelected(q *sheets.Queue, keys ...string) {
	w.Helper()
	read, err := q.ReadRows(w.Context(), sheets.Selection{Keys: map[string][]string{"Users": keys}, Linearizable: true})
	assert.Must(w, err)
	var got, want [][]any
	for i, row := range read["Users"].Rows {
		got = append(got, []any{row["id"], row["name"], row["_version"], read["Users"].Numbers[i]})
	}
	for i, row := range w.server.Rows(w.id, usersTitle) {
		if len(row) > 0 && slices.Contains(keys, fmt.Sprint(row[0])) {
			want = append(want, append(row, i+1))
		}
	}
	if !reflect.DeepEqual(got, want) {
		w.Fatalf("rows of %v: got %v, want %v", keys, got, want)
	}
}

func TestReadRowsFollowsAnotherProcess(t *testing.T) {
	t.Parallel()
	each(t, func(w world) {
		writer, reader := w.start(), w.process()
		quiet()
		random, present := rand.New(rand.NewPCG(1, 2)), map[string]bool{}
		draw := func() string { return fmt.Sprint("u", random.IntN(80)) }
		for round := range 15 {
			tx, keys := sheets.Transaction{ID: fmt.Sprint("t", round)}, []string{draw(), draw()}
			for i := range 8 {
				key, id := draw(), fmt.Sprint(tx.ID, "/", i)
				toggle := insert(id, key, id)
				if present[key] {
					toggle = remove(id, key, "", 1)
				}
				tx.Tasks, present[key], keys[0] = append(tx.Tasks, toggle.Tasks...), !present[key], key
			}
			if out, err := writer.Submit(w.Context(), tx); err != nil || out.Result.Verdict.Status != sheets.StatusDone {
				w.Fatalf("got %+v, %v, want done", out, err)
			}
			w.wantSelected(reader, keys...)
		}
	})
}

func TestReadRowsAfterManualEdits(t *testing.T) {
	t.Parallel()
	each(t, func(w world) {
		q := w.start()
		for _, edit := range []func(*sheetstest.TabEditor){
			func(tab *sheetstest.TabEditor) { tab.InsertRows(1, 40); tab.SetRow(40, 0, "a", "Ann", 1) },
			func(tab *sheetstest.TabEditor) { tab.InsertRows(1, 20); tab.SetRow(1, 0, "b", "Bob", 1) },
			func(tab *sheetstest.TabEditor) { tab.DeleteRows(2, 50) },
		} {
			w.edit(func(e *sheetstest.Editor) { edit(e.Tab(usersTitle)) })
			w.wantSelected(q, "a", "b")
		}
		w.edit(func(e *sheetstest.Editor) { e.Tab(usersTitle).Delete() })
		for _, selection := range []sheets.Selection{
			{Tables: []string{"Users"}}, {Tables: []string{"Users"}, Linearizable: true}, {Tables: []string{"Unknown"}},
		} {
			_, err := q.ReadRows(w.Context(), selection)
			w.wantCode(err, sheets.CodeSheetNotFound)
		}
	})
}
