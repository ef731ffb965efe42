package sheetstest

import (
	"encoding/json"
	"reflect"
	"testing"

	"google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/internal/assert"
)

// encode writes the JSON that the MarshalJSON methods of the response types write.
func TestEncodeAsTheTypesDo(t *testing.T) {
	t.Parallel()
	s := New(Options{})
	id := s.Create("Book")
	err := s.Edit(id, func(e *Editor) {
		tab := e.Tab("Sheet1") // Its id is 0, which must not be left out.
		tab.SetRow(0, 0, "a \"<b>\"\n\u2028", 0, false, nil, 1e-7, Formula("=1+1"))
		tab.SetRow(2, 1, "below a blank row")
		tab.ProtectRange("B2:C9")
	})
	assert.Must(t, err)
	for _, response := range []any{
		s.newest(id).render(view{grid: true}),
		&sheets.BatchUpdateSpreadsheetResponse{Replies: []*sheets.Response{{}}, ForceSendFields: []string{"SpreadsheetId", "UpdatedSpreadsheet"}},
		&sheets.ValueRange{Values: [][]any{{"a", 1.5, true}, {}}, ForceSendFields: []string{"Range"}},
	} {
		text, err := json.Marshal(response)
		assert.Must(t, err)
		var got, want any
		assert.Must(t, json.Unmarshal(mask(nil).encode(nil, reflect.ValueOf(response)), &got))
		assert.Must(t, json.Unmarshal(text, &want))
		if !reflect.DeepEqual(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}
