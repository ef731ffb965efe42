package tables

import (
	"encoding"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/internal/coltype"
	"github.com/goferry/goferry/backends/sheets/internal/ecma"
)

// Model is embedded in every struct that a table keeps. Its tag names the table:
//
//	tables.Model `sheet:"Users"`
//
// Its fields say which row the object was read from, so that it cannot overwrite a newer one. They
// are zero in a new object. This package sets them, and they may travel with the object, for
// example as JSON.
type Model struct {
	// Key is the key of the row as text.
	Key string
	// Version counts the writes of the row, from 1.
	Version float64
}

const versionHeader = "_version"

// schema says how the fields of a struct are kept in a table.
type schema struct {
	table   string
	model   []int // the index of the Model
	columns []column
	key     int // the index in columns
}

type column struct {
	header   string
	index    []int // of the field
	optional bool
}

// Schema returns the table of T for [sheets.Config], with a typed column for each field. Its
// CheckEdit rejects rows that do not decode into T. Schema panics where [Of] does.
func Schema[T any]() sheets.Table {
	s := schemaOf(reflect.TypeFor[T]())
	t := sheets.Table{Name: s.table, Key: s.keyHeader(), Types: map[string]string{}}
	for _, c := range s.columns {
		t.Columns = append(t.Columns, c.header)
		t.Types[c.header] = typeName(reflect.TypeFor[T]().FieldByIndex(c.index).Type)
		if c.optional {
			t.Types[c.header] += coltype.Optional
		}
	}
	t.CheckEdit = func(row sheets.Row) error {
		object := reflect.ValueOf(new(T)).Elem()
		for _, c := range s.columns {
			if v, cell := object.FieldByIndex(c.index), row[c.header]; (cell != nil || !c.optional) && !setCell(v, cell) {
				return fmt.Errorf("%s must be %s", c.header, describe(v.Type())) // The person who made the edit reads this.
			}
		}
		return nil
	}
	return t
}

// typeName returns the name of a field's type in [sheets.Table].Types.
func typeName(t reflect.Type) string {
	switch {
	case t == reflect.TypeFor[time.Time]():
		return "time"
	case reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]()):
		return "string"
	}
	return t.Kind().String()
}

// describe says what a field takes, in words for people who do not know Go.
func describe(t reflect.Type) string {
	declared, _ := coltype.Parse(typeName(t))
	return declared.Describe()
}

// schemaOf reads the tags of a struct. It panics if they make no table, because that is a fault of
// the program.
func schemaOf(t reflect.Type) *schema {
	if t.Kind() != reflect.Struct {
		panic(fmt.Sprintf("tables: %v is not a struct", t))
	}
	s := &schema{key: -1}
	for _, f := range reflect.VisibleFields(t) {
		refuse := func(why string) { panic(fmt.Sprintf("tables: %s: field %s of %v %s", s.table, f.Name, t, why)) }
		tag, tagged := f.Tag.Lookup("sheet")
		header, options, _ := strings.Cut(tag, ",")
		switch {
		case f.Type == reflect.TypeFor[Model]():
			s.table, s.model = header, f.Index
			continue
		case !f.IsExported() && !f.Anonymous, tag == "-", s.model != nil && len(f.Index) > len(s.model) && slices.Equal(f.Index[:len(s.model)], s.model):
			continue
		case f.Anonymous && !tagged && f.Type.Kind() == reflect.Struct:
			continue // Its fields follow.
		case !storable(f.Type):
			refuse("has a type that a cell cannot hold")
		case header == "":
			header = f.Name
		}
		if header == versionHeader || slices.ContainsFunc(s.columns, func(c column) bool { return c.header == header }) {
			refuse("has a column that is taken")
		}
		c := column{header: header, index: f.Index}
		switch options {
		case "":
		case "optional":
			c.optional = true
		case "key":
			if s.key >= 0 {
				refuse("is a second key")
			}
			s.key = len(s.columns)
		default:
			refuse("has an unknown option in its tag")
		}
		s.columns = append(s.columns, c)
	}
	switch {
	case s.table == "":
		panic(fmt.Sprintf("tables: %v does not embed tables.Model with the name of its table as the tag", t))
	case s.key < 0:
		panic(fmt.Sprintf("tables: %s: no field of %v is the key", s.table, t))
	}
	return s
}

// storable reports whether cells can hold values of a type.
func storable(t reflect.Type) bool {
	p := reflect.PointerTo(t)
	writes, reads := p.Implements(reflect.TypeFor[encoding.TextMarshaler]()), p.Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
	if writes || reads {
		return writes && reads // With one of them a value would not come back as it was.
	}
	switch t.Kind() {
	case reflect.String, reflect.Bool, reflect.Float32, reflect.Float64,
		reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64,
		reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return true
	}
	return false
}

// encode returns the key and the row of an object, without a version.
func (s *schema) encode(object reflect.Value) (key string, row sheets.Row, err error) {
	row = sheets.Row{}
	for _, c := range s.columns {
		v := object.FieldByIndex(c.index)
		if c.optional && v.IsZero() {
			row[c.header] = nil
			continue
		}
		cell, problem := cellOf(v)
		if problem != "" {
			return "", nil, &sheets.Error{Code: sheets.CodeInvalidTask, Sheet: s.table, Detail: fmt.Sprintf("column %q: %s", c.header, problem)}
		}
		row[c.header] = cell
	}
	key, _ = ecma.String(row[s.keyHeader()])
	if key == "" {
		return "", nil, &sheets.Error{Code: sheets.CodeInvalidTask, Sheet: s.table, Detail: fmt.Sprintf("column %q: the key is blank", s.keyHeader())}
	}
	return key, row, nil
}

// keepCellTypes changes the encoded row of an object so that an update does not turn the dates and
// numbers of the stored row into text.
func (s *schema) keepCellTypes(object reflect.Value, row, stored sheets.Row) {
	for _, c := range s.columns {
		if old := stored[c.header]; row[c.header] != nil && old != nil {
			row[c.header] = cellLike(old, object.FieldByIndex(c.index), row[c.header])
		}
	}
}

// decode fills an object from a row.
func (s *schema) decode(object reflect.Value, r found) error {
	drift := func(at int, header, what string) error {
		return &sheets.Error{Code: sheets.CodeSchemaDrift, Sheet: r.sheet, Row: at, Detail: fmt.Sprintf("column %q: %s", header, what)}
	}
	if v, read := r.row[versionHeader]; read && !isVersion(v) {
		return drift(r.at, versionHeader, "the cell holds no version")
	}
	for _, c := range s.columns {
		v := object.FieldByIndex(c.index)
		cell, present := r.row[c.header]
		switch {
		case !present && r.queued:
		case !present:
			return drift(1, c.header, "it is missing")
		case cell == nil && c.optional:
		case !setCell(v, cell):
			return drift(r.at, c.header, fmt.Sprintf("the cell holds no %v", v.Type()))
		}
	}
	return nil
}

func isVersion(cell any) bool {
	v, ok := ecma.Finite(cell)
	return ok && v > 0
}

func (s *schema) keyHeader() string { return s.columns[s.key].header }

func (s *schema) modelOf(object reflect.Value) *Model {
	return object.FieldByIndex(s.model).Addr().Interface().(*Model)
}
