package sheets_test

import (
	"database/sql"
	"encoding/hex"
	"encoding/json"
	"errors"
	"net"
	"regexp"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/sheets"
)

// These types are written as text, each in another way.
type (
	definedText   string
	prefixedText  struct{ text string }
	hexText       string
	nullText      struct{ sql.NullString }
	optionalValue struct{ value, unwritten any }
)

func (p *prefixedText) MarshalText() ([]byte, error) { return []byte("#" + p.text), nil }
func (h hexText) MarshalText() ([]byte, error) {
	return hex.AppendEncode([]byte("\ufffd"), []byte(h)), nil
}

func (n nullText) MarshalJSON() ([]byte, error)      { return json.Marshal(n.String) }
func (nullText) MarshalText() ([]byte, error)        { panic("encoding/json prefers MarshalJSON") }
func (o optionalValue) MarshalJSON() ([]byte, error) { return json.Marshal(o.value) }

// wantValid checks whether each operation takes a row with the value.
func wantValid(t *testing.T, value any, want bool) {
	t.Helper()
	row := sheets.Row{"id": "a", "name": value, "_version": 2}
	tasks := []sheets.Task{
		sheets.Insert("1", "Users", "id", row), sheets.Update("1", "Users", "id", 1, row), sheets.Delete("1", "Users", "id", 2, row),
	}
	for _, task := range tasks {
		_, err := sheets.Transaction{ID: "t", Tasks: []sheets.Task{task}}.Validate()
		refusal, refused := errors.AsType[*sheets.Error](err)
		if refused == want || refused && refusal.Code != sheets.CodeInvalidTask {
			t.Errorf("%s of the %T %#[2]v: got %v, want valid %v", task.Operation, value, err, want)
		}
	}
}

func TestTextOfEveryTypeMustBeUTF8(t *testing.T) {
	t.Parallel()
	for text, valid := range map[string]bool{"Zoë": true, "\ufffd \\ufffd": true, "Zo\xc3": false, "\ufffd\xff\xfe": false} {
		values := []any{
			text, &text, definedText(text), new(new(definedText(text))), new(any(text)), json.RawMessage(`"` + text + `"`),
			&prefixedText{text}, nullText{sql.NullString{String: text}}, optionalValue{text, "\xff"}, &optionalValue{&text, nil},
		}
		for _, value := range values {
			wantValid(t, value, valid)
		}
	}
}

func TestBinaryAndUnsetValuesAreNotInvalidText(t *testing.T) {
	t.Parallel()
	values := []any{nil, (*string)(nil), (*regexp.Regexp)(nil), []byte{0xff}, hexText("\xff"), net.IP{192, 0, 2, 255}, time.Unix(7, 0)}
	for _, value := range values {
		wantValid(t, value, true)
	}
}
