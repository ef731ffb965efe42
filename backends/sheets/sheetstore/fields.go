package sheetstore

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/internal/ecma"
	"github.com/goferry/goferry/backends/sheets/internal/serial"
)

// rowFields turns fields of a stored row into cells, by the rules of [Layout].
//
// It decodes the row into its Go type. The JSON alone would not tell a time from text that looks like one, and it lacks
// the zeros that omitempty has left out.
type rowFields struct {
	row   reflect.Type // a struct
	shown []reflect.StructField
}

func findFields(row reflect.Type, names []string) (*rowFields, error) {
	if row.Kind() == reflect.Pointer {
		row = row.Elem()
	}
	if row.Kind() != reflect.Struct {
		return nil, fmt.Errorf("sheetstore: the row type %v is not a struct", row)
	}

	found := &rowFields{row: row}
	for _, name := range names {
		field, ok := row.FieldByName(name)
		if !ok || !field.IsExported() {
			return nil, fmt.Errorf("sheetstore: %v has no exported field %q", row, name)
		}
		for depth := range field.Index {
			if row.FieldByIndex(field.Index[:depth+1]).Tag.Get("json") == "-" {
				return nil, fmt.Errorf("sheetstore: the field %q of %v is not stored", name, row)
			}
		}
		found.shown = append(found.shown, field)
	}
	return found, nil
}

// cells returns the cells of the row with this JSON, without the blank ones. f may be nil.
func (f *rowFields) cells(body []byte) sheets.Row {
	if f == nil {
		return nil
	}
	row := reflect.New(f.row)
	if string(body) == "null" || decodeExactly(body, row.Interface()) != nil {
		return nil
	}

	cells := sheets.Row{}
	for _, field := range f.shown {
		value, err := row.Elem().FieldByIndexErr(field.Index)
		if err != nil { // An embedded pointer is nil.
			continue
		}

		cell := fieldCell(value)
		if cell != nil && cell != "" {
			cells[field.Name] = cell
		}
	}
	return cells
}

// decodeExactly is [json.Unmarshal] that does not round the numbers in an any.
func decodeExactly(text []byte, into any) error {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	return decoder.Decode(into)
}

func isTime(t reflect.Type) bool {
	return t == reflect.TypeFor[time.Time]() || t == reflect.TypeFor[*time.Time]()
}

// forbiddenCharacters replaces those that a task must not have.
var forbiddenCharacters = strings.NewReplacer("\x00", "\ufffd", "\x1f", "\ufffd")

// fieldCell returns the cell of an addressable field.
func fieldCell(field reflect.Value) any {
	field = reflect.Indirect(field)
	if !field.IsValid() {
		return nil
	}
	if t, ok := reflect.TypeAssert[time.Time](field); ok {
		return dateCell(t)
	}

	var value any
	encoded, err := json.Marshal(field.Addr().Interface())
	if err != nil || decodeExactly(encoded, &value) != nil {
		return nil
	}

	switch value := value.(type) {
	case nil, bool:
		return value
	case string:
		return forbiddenCharacters.Replace(value)
	case json.Number:
		return numberCell(value, field.CanFloat())
	}
	return string(encoded)
}

func dateCell(t time.Time) any {
	if t.IsZero() {
		return nil
	}
	days, _ := serial.Days(t) // The JSON keeps the offset and the nanoseconds.
	return days
}

func numberCell(number json.Number, isFloat bool) any {
	value, err := number.Float64()
	isInteger := !isFloat && !strings.ContainsAny(number.String(), ".eE")
	switch {
	case math.Abs(value) <= ecma.MaxSafeInteger:
		return value
	case err != nil || isInteger:
		return number.String()
	}

	// Without an exponent, the queue would reject it as an integer that a cell rounds.
	return json.Number(strconv.FormatFloat(value, 'e', -1, 64))
}

// withCellsThatFit returns c, a change of the row old, with cells among its fields. If its task would then be too
// large, it leaves out the text cells, or else all of them.
func (c change) withCellsThatFit(old, cells sheets.Row) change {
	if len(cells) == 0 {
		return c
	}

	withoutText := maps.Clone(cells)
	maps.DeleteFunc(withoutText, func(_ string, cell any) bool {
		_, isText := cell.(string)
		return isText
	})

	for _, extra := range []sheets.Row{cells, withoutText} {
		wider := change{c.table, c.key, maps.Clone(c.fields)}
		maps.Copy(wider.fields, extra)

		trial := sheets.Transaction{ID: "trial", Tasks: []sheets.Task{wider.task(old)}}
		if _, err := trial.Validate(); err == nil {
			return wider
		}
	}
	return c
}
