package sheets

import (
	"fmt"
	"strings"
	"testing"

	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets/internal/grid"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

// seen returns a sheet with these rows, as a read of all of it shows them.
func seen(t *testing.T, rows ...[]any) *grid.Tab {
	t.Helper()
	server := sheetstest.New(sheetstest.Options{TB: t})
	id := server.Create("book")
	err := server.Edit(id, func(e *sheetstest.Editor) {
		for i, row := range rows {
			e.Tab("Sheet1").SetRow(i, 0, row...)
		}
	})
	assert.Must(t, err)
	return readSheet(t, server, id, "'Sheet1'")
}

func readSheet(t *testing.T, server *sheetstest.Server, id string, ranges ...string) *grid.Tab {
	t.Helper()
	service, err := server.Service(t.Context())
	assert.Must(t, err)
	view, err := grid.NewClient(service, id).Read(t.Context(), ranges...)
	assert.Must(t, err)
	return view.Tabs["Sheet1"]
}

// longhand returns requests with all that they say: "B5=x,1/y" writes x and 1 into row 5, from column B
// on, and y into row 6.
func longhand(requests []*sheetsv4.Request) string {
	var parts []string
	for _, r := range requests {
		switch {
		case r.UpdateCells != nil:
			var rows []string
			for _, row := range r.UpdateCells.Rows {
				var cells []string
				for _, cell := range row.Values {
					cells = append(cells, valueText(cell.UserEnteredValue))
				}
				rows = append(rows, strings.Join(cells, ","))
			}
			start := r.UpdateCells.Start
			parts = append(parts, fmt.Sprintf("%s%d=%s", grid.Column(int(start.ColumnIndex)), start.RowIndex+1, strings.Join(rows, "/")))
		case r.DeleteDimension != nil:
			parts = append(parts, spanText("delete", r.DeleteDimension.Range))
		case r.InsertDimension != nil:
			parts = append(parts, spanText("insert", r.InsertDimension.Range))
		case r.AppendDimension != nil:
			parts = append(parts, fmt.Sprintf("append %d %s", r.AppendDimension.Length, strings.ToLower(r.AppendDimension.Dimension)))
		}
	}
	return strings.Join(parts, " ")
}

func spanText(what string, span *sheetsv4.DimensionRange) string {
	return fmt.Sprintf("%s %s %d-%d", what, strings.ToLower(span.Dimension), span.StartIndex+1, span.EndIndex)
}

func valueText(v *sheetsv4.ExtendedValue) string {
	switch {
	case v == nil:
		return ""
	case v.StringValue != nil:
		return *v.StringValue
	case v.NumberValue != nil:
		return fmt.Sprint(*v.NumberValue)
	}
	return fmt.Sprint(*v.BoolValue)
}
