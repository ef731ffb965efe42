package sheetstest

import (
	"testing"

	"google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/internal/assert"
)

func TestP3ReusesMetadataIDs(t *testing.T) {
	t.Parallel()
	server := New(Options{TB: t, Profile: P3})
	id := server.Create("book")
	service, err := server.Service(t.Context())
	assert.Must(t, err)
	create := &sheets.Request{CreateDeveloperMetadata: &sheets.CreateDeveloperMetadataRequest{DeveloperMetadata: &sheets.DeveloperMetadata{
		MetadataId: 1, MetadataKey: "k", Visibility: "DOCUMENT", Location: &sheets.DeveloperMetadataLocation{Spreadsheet: true},
	}}}
	if _, err := service.Spreadsheets.BatchUpdate(id, &sheets.BatchUpdateSpreadsheetRequest{Requests: []*sheets.Request{create, create}}).Do(); err != nil {
		t.Errorf("an id in use: got %v, want no error under P3", err)
	}
	got, err := service.Spreadsheets.GetByDataFilter(id, &sheets.GetSpreadsheetByDataFilterRequest{
		IncludeGridData: true, DataFilters: []*sheets.DataFilter{{A1Range: "A2"}, {GridRange: &sheets.GridRange{StartRowIndex: 5}}},
	}).Do()
	assert.Must(t, err)
	if data := got.Sheets[0].Data; len(data) != 2 || data[0].StartRow != 1 || data[1].StartRow != 5 {
		t.Errorf("got %v, want ranges from the rows 1 and 5", data)
	}
}
