package sheetstest_test

import (
	"fmt"
	"testing"

	"google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

// onBook creates metadata on the spreadsheet itself.
func onBook(id int64, value string) *sheets.Request {
	req := mark(0, id, value)
	req.CreateDeveloperMetadata.DeveloperMetadata.Location = &sheets.DeveloperMetadataLocation{Spreadsheet: true}
	return req
}

func TestMetadataByID(t *testing.T) {
	t.Parallel()
	r := newRig(t, sheetstest.Options{})
	r.mustBatch(t, mark(0, 5, "v"))
	m, err := r.client.Spreadsheets.DeveloperMetadata.Get(r.id, 5).Do()
	assert.Must(t, err)
	if m.MetadataId != 5 || m.MetadataKey != "k" || m.MetadataValue != "v" || m.Location.LocationType != "SHEET" {
		t.Errorf("got %+v, want entry 5 on a sheet", m)
	}
	_, err = r.client.Spreadsheets.DeveloperMetadata.Get(r.id, 6).Do()
	refused(t, err, 404, "not found")
}

func TestMetadataSearch(t *testing.T) {
	t.Parallel()
	r := newRig(t, sheetstest.Options{})
	r.mustBatch(t, addTab(7, "T"), mark(0, 1, "a"), mark(7, 2, "b"), mark(7, 3, "a"), onBook(4, "a"))
	lookup := func(l sheets.DeveloperMetadataLookup) *sheets.DataFilter {
		return &sheets.DataFilter{DeveloperMetadataLookup: &l}
	}
	tests := []struct {
		name    string
		filters []*sheets.DataFilter
		want    string
	}{
		{"all", []*sheets.DataFilter{lookup(sheets.DeveloperMetadataLookup{})}, "[1 2 3 4]"},
		{"by id", []*sheets.DataFilter{lookup(sheets.DeveloperMetadataLookup{MetadataId: 2})}, "[2]"},
		{"by value", []*sheets.DataFilter{lookup(sheets.DeveloperMetadataLookup{MetadataValue: "a"})}, "[1 3 4]"},
		{"by key and value", []*sheets.DataFilter{lookup(sheets.DeveloperMetadataLookup{MetadataKey: "other", MetadataValue: "a"})}, "[]"},
		{"by visibility", []*sheets.DataFilter{lookup(sheets.DeveloperMetadataLookup{Visibility: "PROJECT"})}, "[]"},
		{"on sheets", []*sheets.DataFilter{lookup(sheets.DeveloperMetadataLookup{LocationType: "SHEET"})}, "[1 2 3]"},
		{"on one sheet", []*sheets.DataFilter{lookup(sheets.DeveloperMetadataLookup{MetadataLocation: &sheets.DeveloperMetadataLocation{SheetId: 7}})}, "[2 3]"},
		{"on the book", []*sheets.DataFilter{lookup(sheets.DeveloperMetadataLookup{MetadataLocation: &sheets.DeveloperMetadataLocation{Spreadsheet: true}})}, "[4]"},
		{"either of two", []*sheets.DataFilter{lookup(sheets.DeveloperMetadataLookup{MetadataId: 1}), lookup(sheets.DeveloperMetadataLookup{MetadataValue: "b"})}, "[1 2]"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			res, err := r.client.Spreadsheets.DeveloperMetadata.Search(r.id, &sheets.SearchDeveloperMetadataRequest{DataFilters: test.filters}).Do()
			assert.Must(t, err)
			ids := []int64{}
			for _, m := range res.MatchedDeveloperMetadata {
				ids = append(ids, m.DeveloperMetadata.MetadataId)
			}
			assert.Equal(t, fmt.Sprint(ids), test.want)
		})
	}
	_, err := r.client.Spreadsheets.DeveloperMetadata.Search(r.id, &sheets.SearchDeveloperMetadataRequest{}).Do()
	refused(t, err, 400, "at least one data filter")
	_, err = r.client.Spreadsheets.DeveloperMetadata.Search(r.id, &sheets.SearchDeveloperMetadataRequest{DataFilters: []*sheets.DataFilter{
		lookup(sheets.DeveloperMetadataLookup{LocationMatchingStrategy: "EXACT_LOCATION"}),
	}}).Do()
	refused(t, err, 400, "needs a metadataLocation")
}

// TestMetadataEnds: entries go with their sheet, and their ids are free then.
func TestMetadataEnds(t *testing.T) {
	t.Parallel()
	r := newRig(t, sheetstest.Options{})
	r.mustBatch(t, addTab(7, "T"), mark(7, 1, "a"), mark(0, 2, "b"))
	r.mustBatch(t, deleteTab(7), mark(0, 1, "again"))
	got := ""
	for _, m := range r.Metadata(r.id) {
		got += fmt.Sprint(m.MetadataId, m.MetadataValue, " ")
	}
	assert.Equal(t, got, "2b 1again ")
}

// TestMetadataLimitIsPerPlace: every sheet and the book have their own 30,000 characters.
func TestMetadataLimitIsPerPlace(t *testing.T) {
	t.Parallel()
	r := newRig(t, sheetstest.Options{})
	full := fmt.Sprintf("%029999d", 0)
	r.mustBatch(t, addTab(7, "T"), mark(0, 1, full), mark(7, 2, full), onBook(3, full))
	_, err := r.batch(t.Context(), mark(0, 4, ""))
	refused(t, err, 400, "may hold 30000 characters, got 30001")
}

func TestDataFilters(t *testing.T) {
	t.Parallel()
	r := newRig(t, sheetstest.Options{})
	r.mustBatch(t, addTab(7, "Other"), mark(0, 1, "a"), mark(7, 2, "b"))
	byID := &sheets.DataFilter{DeveloperMetadataLookup: &sheets.DeveloperMetadataLookup{MetadataId: 2}}
	for _, want := range []int{1, 0} { // Before and after the deletion.
		book, err := r.client.Spreadsheets.GetByDataFilter(r.id, &sheets.GetSpreadsheetByDataFilterRequest{DataFilters: []*sheets.DataFilter{byID}}).Do()
		if err != nil || len(book.Sheets) != want {
			t.Errorf("get: got %+v, %v, want %d sheets", book, err, want)
		}
		found, err := r.client.Spreadsheets.DeveloperMetadata.Search(r.id, &sheets.SearchDeveloperMetadataRequest{DataFilters: []*sheets.DataFilter{{A1Range: "Other"}}}).Do()
		if err != nil || len(found.MatchedDeveloperMetadata) != want {
			t.Errorf("search: got %+v, %v, want %d entries", found, err, want)
		}
		replies := r.mustBatch(t, &sheets.Request{DeleteDeveloperMetadata: &sheets.DeleteDeveloperMetadataRequest{DataFilter: byID}})
		if got := replies[0].DeleteDeveloperMetadata.DeletedDeveloperMetadata; len(got) != want || len(r.Metadata(r.id)) != 1 {
			t.Errorf("delete: got %v, want %d entries and one left", got, want)
		}
	}
}
