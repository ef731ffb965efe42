package sheets_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/internal/assert"
)

// These types repair their text in MarshalJSON.
type (
	repairedText  string
	repairedBytes []byte
	repairedField struct{ text *string }
)

func (r repairedText) MarshalJSON() ([]byte, error) {
	return json.Marshal(strings.ToValidUTF8(string(r), "\ufffd"))
}

func (r repairedBytes) MarshalJSON() ([]byte, error)  { return repairedText(r).MarshalJSON() }
func (r *repairedField) MarshalJSON() ([]byte, error) { return repairedText(*r.text).MarshalJSON() }

func TestTextThatMarshalJSONRepairsIsValid(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"caf\xe9", "\xffa\ufffd\xc3", "a\xff\xfe"} {
		field, raw := repairedField{new(text)}, repairedBytes(text)
		for _, value := range []any{repairedText(text), new(repairedText(text)), raw, &field, optionalValue{repairedText(text), nil}} {
			wantValid(t, value, true)
			task := sheets.Insert("1", "Users", "id", sheets.Row{"name": value})
			assert.Contains(t, task.Payload, strings.ToValidUTF8(text, "\ufffd"))
		}

		assert.Equal(t, *field.text, text)
		assert.Equal(t, string(raw), text)
	}
}
