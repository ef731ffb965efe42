package sheetstest_test

import (
	"fmt"
	"testing"

	"google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

func TestAppendCells(t *testing.T) {
	t.Parallel()
	add := func(value string) *sheets.Request {
		return &sheets.Request{AppendCells: &sheets.AppendCellsRequest{Fields: "*", Rows: put(0, 0, 0, value).UpdateCells.Rows}}
	}
	r := newRig(t, sheetstest.Options{})
	r.mustBatch(t, put(0, 999, 0, "last"), add("a"), add("b"))
	r.Inject(sheetstest.OpBatchUpdate, 1, sheetstest.Fault{Before: func() { r.mustBatch(t, add("overwritten")) }})
	r.mustBatch(t, add("c"), add("d"))
	assert.Equal(t, show(r.Rows(r.id, "Sheet1")[999:]), "[[last] [a] [b] [c] [d]]")
}

func TestNotesStayWithTheirCells(t *testing.T) {
	t.Parallel()
	write := func(row int64, fields, value, note string) *sheets.Request {
		req := put(0, row, 0, value)
		req.UpdateCells.Fields, req.UpdateCells.Rows[0].Values[0].Note = fields, note
		return req
	}
	first := &sheets.DimensionRange{Dimension: "ROWS", EndIndex: 1}
	ascending := []*sheets.SortSpec{{SortOrder: "ASCENDING"}}
	r := newRig(t, sheetstest.Options{})
	for i, step := range []struct {
		request *sheets.Request
		want    string
	}{
		{write(0, "*", "b", "B"), "0:b/B "},
		{write(1, "note", "x", "A"), "0:b/B 1:/A "},
		{write(1, "userEnteredValue", "a", "X"), "0:b/B 1:a/A "},
		{&sheets.Request{InsertDimension: &sheets.InsertDimensionRequest{Range: first}}, "1:b/B 2:a/A "},
		{&sheets.Request{SortRange: &sheets.SortRangeRequest{Range: &sheets.GridRange{}, SortSpecs: ascending}}, "0:a/A 1:b/B "},
		{&sheets.Request{DeleteDimension: &sheets.DeleteDimensionRequest{Range: first}}, "0:b/B "},
		{&sheets.Request{UpdateCells: &sheets.UpdateCellsRequest{Range: &sheets.GridRange{}, Fields: "note"}}, "0:b/ "},
	} {
		r.mustBatch(t, step.request)
		book, err := r.client.Spreadsheets.Get(r.id).Fields("sheets.data.rowData.values(formattedValue,note)").Do()
		assert.Must(t, err)
		got := ""
		for at, row := range book.Sheets[0].Data[0].RowData {
			for _, cell := range row.Values {
				got += fmt.Sprintf("%d:%s/%s ", at, cell.FormattedValue, cell.Note)
			}
		}
		if got != step.want {
			t.Errorf("step %d: got %q, want %q", i, got, step.want)
		}
	}
}
