package sheetstest_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/goferry/goferry/backends/sheets/sheetstest"
)

func TestNamedTablesAreListedAndFollowTheirCells(t *testing.T) {
	t.Parallel()
	server := sheetstest.New(sheetstest.Options{TB: t})
	id := server.Create("book")
	service, err := server.Service(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	err = server.Edit(id, func(e *sheetstest.Editor) {
		e.AddTab("Other").AddTable("Elsewhere", "A1:B2")
		tab := e.AddTab("Stock")
		tab.AddTable("Deleted", "E1:F2")
		tab.AddTable("Price list", "B3:C5")
		tab.InsertRows(3, 4)
		tab.DeleteRows(0, 2)
	})
	if err != nil {
		t.Fatal(err)
	}

	book, err := service.Spreadsheets.Get(id).Ranges("Stock").Fields("sheets(tables(name,range))").Do()
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, table := range book.Sheets[0].Tables {
		r := table.Range
		got = append(got, fmt.Sprintf("%s: rows %d-%d, columns %d-%d", table.Name, r.StartRowIndex, r.EndRowIndex, r.StartColumnIndex, r.EndColumnIndex))
	}
	if want := []string{"Price list: rows 0-7, columns 1-3"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}

	for name, a1 := range map[string]string{"elsewhere": "E1:F2", "Unbounded": "E:F"} {
		if err := server.Edit(id, func(e *sheetstest.Editor) { e.Tab("Stock").AddTable(name, a1) }); err == nil {
			t.Errorf("%s in %s: got no error", name, a1)
		}
	}
}
