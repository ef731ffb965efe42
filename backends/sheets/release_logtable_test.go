package sheets_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstore"
	"github.com/goferry/goferry/internal/assert"
)

// In the fixture, the services orders and reviews each have a row for ann and one for bob. Only the column "_service"
// says which of ann's rows a deletion in orders must remove.
func TestDeleteHonoursTheServiceColumnOfRelease9764680b(t *testing.T) {
	t.Parallel()
	each(t, func(w world) {
		w.restore("9764680b-logtable")
		w.wantOwners("orders of ann|orders", "orders of bob|orders", "reviews of ann|reviews", "reviews of bob|reviews")

		// Initialize is not called, because it would add the column if the fixture lacked it.
		q := w.process(func(c *sheets.Config) { c.Tables = []sheets.Table{sheetstore.LogTable("Notes", "text")} })
		db := sheetstore.New(q)
		defer func() { assert.Must(w, db.Close(w.Context())) }()

		service, err := goferry.Open(w.Context(), goferry.Memory(), notingOrders(db))
		assert.Must(w, err)
		defer func() { assert.Must(w, service.Close(w.Context())) }()

		for _, key := range []string{"ann", "bob"} {
			_, err := service.Submit(w.Context(), key, "new", "new of "+key)
			assert.Must(w, err)
		}
		assert.Must(w, service.WaitIdle(w.Context()))
		assert.Must(w, service.Delete(w.Context(), "ann"))
		assert.Must(w, service.WaitIdle(w.Context()))
		assert.Must(w, q.SyncProjection(w.Context(), "Notes"))

		w.wantOwners("new of bob|orders", "orders of bob|orders", "reviews of ann|reviews", "reviews of bob|reviews")
		quiet()
		w.wantFindings(q)
	})
}

// notingOrders defines the service orders, which writes the text of each command to the table Notes.
func notingOrders(db *sheetstore.DB) goferry.Definition[int, string, string] {
	decide := func(_ int, text string) ([]string, error) { return []string{text}, nil }
	d := goferry.Define("orders", decide, func(count int, _ string) int { return count + 1 })
	d.Views = append(d.Views, sheetstore.Subscription(db, "Notes", func(e goferry.Entry[string]) sheets.Row {
		if e.Deleted {
			return nil
		}
		return sheets.Row{"text": e.Events[0]}
	}))
	return d
}

// wantOwners compares the sorted rows of the table Notes, written as "text|_service", in its canonical and its visible sheet.
func (w world) wantOwners(want ...string) {
	w.Helper()
	for _, title := range []string{w.canonical("Notes"), "Notes"} {
		rows := w.server.Rows(w.id, title)
		if header := line(rows[0]); !strings.HasPrefix(header, "key|text|_origin|_service") {
			w.Fatalf("%s: got the header %s, want it to begin with key|text|_origin|_service", title, header)
		}

		var got []string
		for _, row := range rows[1:] {
			cells := make([]any, 4) // A row ends at its last cell that is not empty.
			copy(cells, row)
			got = append(got, line([]any{cells[1], cells[3]}))
		}
		slices.Sort(got)

		if !slices.Equal(got, want) {
			w.Errorf("%s: got %q, want %q", title, got, want)
		}
	}
}
