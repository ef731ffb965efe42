package sheets_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"google.golang.org/api/option"
	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

// shortURLs is a transport that fails the test if a URL is long. Google documents no limit.
type shortURLs struct{ w world }

func (s shortURLs) RoundTrip(r *http.Request) (*http.Response, error) {
	if length := len(r.URL.String()); length > 16_000 {
		s.w.Errorf("got a URL of %d bytes", length)
	}
	return s.w.server.Client().Transport.RoundTrip(r)
}

func TestALongTitleMakesNoURLTooLong(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	tests := map[string]struct {
		title             string
		blankRows, gaps   int // below the table, and in it
		changes, distance int
	}{
		"incremental": {title: strings.Repeat("表", 100), changes: 15, distance: 30},
		"paged":       {title: "Заказы нашего магазина за прошлый год", blankRows: 12_000, changes: 100, distance: 6},
		"gaps":        {title: strings.Repeat("表", 100), blankRows: 12_000, gaps: 40, changes: 40, distance: 12},
	}

	for name, tt := range tests {
		subtest(t, name, one, func(w world) {
			service := assert.Value(sheetsv4.NewService(w.Context(), option.WithHTTPClient(&http.Client{Transport: shortURLs{w}})))
			table := sheets.Table{Name: tt.title, Key: "id", Columns: users.Columns}
			q := sheets.Open(service, w.id, sheets.Config{Tables: []sheets.Table{table}})
			*w.opened = append(*w.opened, q)
			assert.Must(w, q.Initialize(w.Context()))

			canonical := w.canonical("sheet") // The title has no ASCII letters.
			w.edit(func(e *sheetstest.Editor) {
				for _, title := range []string{canonical, tt.title} {
					e.Tab(title).InsertRows(1, pagedRows+tt.blankRows)
					for i := 1; i <= pagedRows; i++ {
						e.Tab(title).SetRow(i, 0, nthKey(i), "x", 1)
					}
				}
				for i := range tt.gaps {
					e.Tab(tt.title).InsertRows(5+12*i, 1)
				}
			})
			first := sheets.Update("first/1", tt.title, "id", 1, sheets.Row{"id": nthKey(1), "name": "y", "_version": 2})
			w.applied(q, sheets.Transaction{ID: "first", Tasks: []sheets.Task{first}})
			assert.Must(w, q.SyncProjection(w.Context(), tt.title)) // It compares all rows, so that the next need not.

			tx := sheets.Transaction{ID: "scattered"}
			for i := 1; i <= tt.changes; i++ {
				row := sheets.Row{"id": nthKey(i * tt.distance), "name": "changed", "_version": 2}
				tx.Tasks = append(tx.Tasks, sheets.Update(fmt.Sprint("t", i), tt.title, "id", 1, row))
			}
			w.applied(q, tx)
			assert.Must(w, q.SyncProjection(w.Context(), tt.title))

			assert.Equal(w, strings.Count(fmt.Sprint(w.server.Rows(w.id, tt.title)), "changed"), tt.changes)
		})
	}
}
