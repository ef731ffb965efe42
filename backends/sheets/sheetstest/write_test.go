package sheetstest_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets/sheetstest"
)

// push appends one row to what a range finds.
func (r *rig) push(t fatal, text string, values ...any) *sheets.AppendValuesResponse {
	t.Helper()
	res, err := r.client.Spreadsheets.Values.Append(r.id, text, &sheets.ValueRange{Values: [][]any{values}}).ValueInputOption("RAW").Do()
	if err != nil {
		t.Fatalf("append to %s: %v", text, err)
	}
	return res
}

// TestAppendFindsItsTable uses the two tables of the service's guide, A1:C2 and B4:D6.
func TestAppendFindsItsTable(t *testing.T) {
	t.Parallel()
	tests := []struct{ text, table, updated string }{
		{"Sheet1", "Sheet1!B4:D6", "Sheet1!B7:C7"},
		{"C4", "Sheet1!B4:D6", "Sheet1!B7:C7"},
		{"C5:D5", "Sheet1!B4:D6", "Sheet1!B7:C7"},
		{"B2:D4", "Sheet1!B4:D6", "Sheet1!B7:C7"},
		{"A3:G10", "Sheet1!B4:D6", "Sheet1!B7:C7"},
		{"A1", "Sheet1!A1:C2", "Sheet1!A3:B3"},
		{"E4", "", "Sheet1!E4:F4"},
		{"A4", "", "Sheet1!A4:B4"},
		{"Other", "", "Other!A1:B1"},
	}
	for _, test := range tests {
		t.Run(test.text, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, sheetstest.Options{})
			r.mustBatch(t, addTab(7, "Other"), updateAt(0, 0, row("x", "y", "z"), row(1, 2, 3)), updateAt(3, 1, row("x", "y", "z"), row(1, nil, 3), row(4, 5, 6)))
			got := r.push(t, test.text, "a", "b")
			if got.TableRange != test.table || got.Updates.UpdatedRange != test.updated {
				t.Errorf("got table %q, updated %s, want %q and %s", got.TableRange, got.Updates.UpdatedRange, test.table, test.updated)
			}
		})
	}
}

// TestInsertDataOption appends to a table that has something below it.
func TestInsertDataOption(t *testing.T) {
	t.Parallel()
	tests := []struct{ option, want string }{
		{"OVERWRITE", "[[a] [new] [new] [below]]"},
		{"INSERT_ROWS", "[[a] [new] [new] [] [old] [below]]"},
	}
	for _, test := range tests {
		t.Run(test.option, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, sheetstest.Options{})
			r.mustBatch(t, updateAt(0, 0, row("a"), row(), row("old"), row("below")))
			_, err := r.client.Spreadsheets.Values.Append(r.id, "A1", &sheets.ValueRange{Values: [][]any{{"new"}, {"new"}}}).
				ValueInputOption("RAW").InsertDataOption(test.option).Do()
			if got := show(r.Rows(r.id, "Sheet1")); got != test.want || err != nil {
				t.Errorf("got %s, %v, want %s", got, err, test.want)
			}
		})
	}
}

// TestAppendGrowsTheGrid: also when rows are inserted behind the last one.
func TestAppendGrowsTheGrid(t *testing.T) {
	t.Parallel()
	for _, option := range []string{"OVERWRITE", "INSERT_ROWS"} {
		r := newRig(t, sheetstest.Options{})
		r.mustBatch(t, setProperties("gridProperties", sheets.SheetProperties{GridProperties: &sheets.GridProperties{RowCount: 1, ColumnCount: 1}}), put(0, 0, 0, "a"))
		_, err := r.client.Spreadsheets.Values.Append(r.id, "A1", &sheets.ValueRange{Values: [][]any{{"b", "c"}}}).
			ValueInputOption("RAW").InsertDataOption(option).Do()
		if got := tabs(r); got != "Sheet1#0 2x2" || err != nil {
			t.Errorf("%s: got %s, %v, want Sheet1#0 2x2", option, got, err)
		}
	}
}

// TestValuesAsTyped: USER_ENTERED reads text as a person's typing.
func TestValuesAsTyped(t *testing.T) {
	t.Parallel()
	tests := []struct{ option, want string }{
		{"RAW", `[007 =1+1 true 'x 1e3 NaN plain kept <nil> 5]`},
		{"USER_ENTERED", `[7 =1+1 true x 1000 NaN plain kept <nil> 5]`},
	}
	for _, test := range tests {
		t.Run(test.option, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, sheetstest.Options{Profile: sheetstest.P2})
			r.mustBatch(t, put(0, 0, 7, "kept", "blanked"))
			row := []any{"007", "=1+1", "true", "'x", "1e3", "NaN", "plain", nil, "", 5}
			res, err := r.client.Spreadsheets.Values.Update(r.id, "Sheet1!A1", &sheets.ValueRange{Values: [][]any{row}}).
				ValueInputOption(test.option).Do()
			if err != nil {
				t.Fatal(err)
			}
			if got := fmt.Sprint(r.Rows(r.id, "Sheet1")[0]); got != test.want || res.UpdatedRange != "Sheet1!A1:J1" || res.UpdatedCells != 9 {
				t.Errorf("got %s, %d cells at %s, want %s, 9 at A1:J1", got, res.UpdatedCells, res.UpdatedRange, test.want)
			}
		})
	}
}

// TestUpdateValues starts every case from the rows [a b] [c d].
func TestUpdateValues(t *testing.T) {
	t.Parallel()
	tests := []struct {
		text, dimension string
		values          [][]any
		want            [2]string // The rows that P1 and P2 leave, or the texts of their refusals.
	}{
		{"A1", "", [][]any{{"x", "y", "z"}, {1}}, [2]string{"[[x y z] [1 d]]", "[[x y z] [1 d]]"}},
		{"sheet1!B1:B2", "COLUMNS", [][]any{{"x", "y"}}, [2]string{"[[a x] [c y]]", "[[a x] [c y]]"}},
		{"Sheet1!B2:C", "", [][]any{{"x"}, {"y", "z"}}, [2]string{"[[a b] [c x] [<nil> y z]]", "[[a b] [c x] [<nil> y z]]"}},
		{"A1:B1", "", [][]any{{"x", "y", "z"}}, [2]string{"Requested writing within range [A1:B1], but tried writing to column [C]", "column [C]"}},
		{"A1:B1", "", [][]any{{"x"}, {"y"}}, [2]string{"Requested writing within range [A1:B1], but tried writing to row [2]", "row [2]"}},
		{"A3", "", [][]any{{"x"}, {"y"}}, [2]string{"Range (Sheet1!A3:A4) exceeds grid limits. Max rows: 3, max columns: 3", "[[a b] [c d] [x] [y]]"}},
		{"A4", "", [][]any{{"x"}}, [2]string{"Range (A4) exceeds grid limits", "Range (A4) exceeds grid limits"}},
		{"A1", "", [][]any{{"x", []any{}}}, [2]string{"Invalid values[0][1]: list_value", "list_value"}},
		{"Nowhere!A1", "", [][]any{{"x"}}, [2]string{"Unable to parse range: Nowhere!A1", "Unable to parse range"}},
	}
	for _, test := range tests {
		for i, profile := range []sheetstest.Profile{sheetstest.P1, sheetstest.P2} {
			t.Run(test.text+"/"+profile.String(), func(t *testing.T) {
				t.Parallel()
				r := newRig(t, sheetstest.Options{Profile: profile})
				r.mustBatch(t, updateAt(0, 0, row("a", "b"), row("c", "d")),
					setProperties("gridProperties", sheets.SheetProperties{GridProperties: &sheets.GridProperties{RowCount: 3, ColumnCount: 3}}))
				_, err := r.client.Spreadsheets.Values.Update(r.id, test.text, &sheets.ValueRange{Values: test.values, MajorDimension: test.dimension}).
					ValueInputOption("RAW").Do()
				if err != nil {
					refused(t, err, 400, test.want[i])
				} else if got := show(r.Rows(r.id, "Sheet1")); got != test.want[i] {
					t.Errorf("got %s, want %s", got, test.want[i])
				}
			})
		}
	}
}

func TestBatchUpdateValues(t *testing.T) {
	t.Parallel()
	r := newRig(t, sheetstest.Options{})
	r.mustBatch(t, addTab(7, "T"), put(0, 0, 1, "b"))
	send := func(data ...*sheets.ValueRange) (string, error) {
		res, err := r.client.Spreadsheets.Values.BatchUpdate(r.id, &sheets.BatchUpdateValuesRequest{
			ValueInputOption: "RAW", Data: data, IncludeValuesInResponse: true, ResponseValueRenderOption: "UNFORMATTED_VALUE",
		}).Do()
		if err != nil {
			return "", err
		}
		body, err := json.Marshal(res)
		return string(body), err
	}
	got, err := send(&sheets.ValueRange{Range: "A1:C1", Values: [][]any{{1}}}, &sheets.ValueRange{Range: "T!B2", Values: [][]any{{"x"}, {"y"}}})
	want := `"totalUpdatedCells":3,"totalUpdatedColumns":2,"totalUpdatedRows":3,"totalUpdatedSheets":2`
	if !strings.Contains(got, want) || !strings.Contains(got, `"range":"T!B2:B3","values":[["x"],["y"]]`) || err != nil {
		t.Errorf("got %s, %v, want %s and the values", got, err, want)
	}
	_, err = send(&sheets.ValueRange{Range: "A1", Values: [][]any{{"lost"}}}, &sheets.ValueRange{Range: "Nowhere!A1"})
	refused(t, err, 400, "Invalid data[1]: Unable to parse range: Nowhere!A1")
	if got := show(r.Rows(r.id, "Sheet1")); got != "[[1 b]]" {
		t.Errorf("a refused batch left %s, want [[1 b]]", got)
	}
}

func TestClearValues(t *testing.T) {
	t.Parallel()
	r := newRig(t, sheetstest.Options{})
	r.mustBatch(t, updateAt(0, 0, row("a", "b"), row("c", "d"), row("e", "f")))
	one, err := r.client.Spreadsheets.Values.Clear(r.id, "Sheet1!B2:ZZ", &sheets.ClearValuesRequest{}).Do()
	if got := show(r.Rows(r.id, "Sheet1")); err != nil || one.ClearedRange != "Sheet1!B2:Z1000" || got != "[[a b] [c] [e]]" {
		t.Fatalf("got %+v, %v and %s, want B2:Z1000 cleared", one, err, got)
	}
	_, err = r.client.Spreadsheets.Values.BatchClear(r.id, &sheets.BatchClearValuesRequest{Ranges: []string{"A1", "A1001:B"}}).Do()
	refused(t, err, 400, "Invalid range[1]: Range (A1001:B) exceeds grid limits. Max rows: 1000, max columns: 26")
	many, err := r.client.Spreadsheets.Values.BatchClear(r.id, &sheets.BatchClearValuesRequest{Ranges: []string{"A1", "sheet1!3:3"}}).Do()
	if got := show(r.Rows(r.id, "Sheet1")); err != nil || fmt.Sprint(many.ClearedRanges) != "[Sheet1!A1 Sheet1!A3:Z3]" || got != "[[<nil> b] [c]]" {
		t.Errorf("got %+v, %v and %s, want A1 and row 3 cleared", many, err, got)
	}
}

func TestValuesNeedAnOption(t *testing.T) {
	t.Parallel()
	r := newRig(t, sheetstest.Options{Profile: sheetstest.P2})
	_, err := r.client.Spreadsheets.Values.Update(r.id, "A1", &sheets.ValueRange{}).Do()
	refused(t, err, 400, "'valueInputOption' is required but not specified")
	_, err = r.client.Spreadsheets.Values.Update(r.id, "A1", &sheets.ValueRange{Range: "A2"}).ValueInputOption("RAW").Do()
	refused(t, err, 400, "Request range[A1] does not match value's range[A2]")
}
