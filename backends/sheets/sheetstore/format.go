package sheetstore

import (
	"encoding/base64"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/internal/ecma"
)

// format is the version of the layout in this file. Every row carries it, and a row of another
// version is neither read nor overwritten.
const format = 1.0

// rowsSuffix has a space, which the name of a kind cannot have.
const rowsSuffix = " rows"

const (
	columnKey     = "key"
	columnVersion = "_version"
	columnFormat  = "format"
	columnBody    = "body"
	columnView    = "view"
	columnState   = "state"
	columnSince   = "since" // when the record became pending
	columnRefusal = "refusal"
	columnFence   = "fence" // Not _version, which also changes when a write only checks the fence.
	columnRecord  = "record"
	columnID      = "id"
	columnOrigin  = "_origin"  // see origin
	columnService = "_service" // not part of _origin, which earlier releases must still read
)

// The states of a record.
const (
	stateProjected = "projected"
	statePending   = "pending"
	stateParked    = "parked"
	stateDeleted   = "deleted" // The row stays, so that no fence or version of its key is used twice.
)

// Tables returns the tables of a kind, for [sheets.Config]: one of that name for records and their
// views, and one with " rows" appended. It panics if [durable.CheckKind] does.
func Tables(kind string) []sheets.Table {
	durable.CheckKind(kind)
	return []sheets.Table{
		{Name: kind, Key: columnKey, Columns: []string{columnKey, columnView, columnBody, columnState, columnSince, columnRefusal, columnFence, columnFormat}},
		{Name: kind + rowsSuffix, Key: columnKey, Columns: []string{columnKey, columnRecord, columnID, columnBody, columnFormat}},
	}
}

const binaryPrefix = "base64:"

// encode returns any bytes as the text of a cell, which is never blank. Ordinary text stays readable.
func encode[T string | []byte](value T) string {
	s := string(value)
	if s == "" || !utf8.ValidString(s) || strings.ContainsFunc(s, unicode.IsControl) || strings.HasPrefix(s, binaryPrefix) {
		return binaryPrefix + base64.StdEncoding.EncodeToString([]byte(s))
	}
	return s
}

var escapeSlash = strings.NewReplacer("%", "%25", "/", "%2F")

// rowKey returns a key that differs for every pair of a record's key and an ID.
func rowKey(key, id string) string { return escapeSlash.Replace(encode(key)) + "/" + encode(id) }

func text(row sheets.Row, column string) string {
	s, _ := ecma.String(row[column])
	return s
}

// decoder reads the cells of a row, and keeps the first error.
type decoder struct {
	row sheets.Row
	err error
}

func newDecoder(row sheets.Row) *decoder {
	d := &decoder{row: row}
	if got, _ := ecma.Finite(row[columnFormat]); row != nil && got != format {
		d.err = rejected(fmt.Errorf("%w: the row has format %v, and this release reads format %v", backends.ErrUndecodable, got, format))
	}
	return d
}

func (d *decoder) require(ok bool, column string) {
	if !ok && d.err == nil {
		d.err = rejected(fmt.Errorf("%w: the cell in column %q is malformed", backends.ErrUndecodable, column))
	}
}

// bytes reverses [encode]. It returns nil for a blank cell.
func (d *decoder) bytes(column string) []byte {
	s, binary := strings.CutPrefix(text(d.row, column), binaryPrefix)
	if !binary {
		return append([]byte(nil), s...)
	}
	b, err := base64.StdEncoding.DecodeString(s)
	d.require(err == nil, column)
	return b
}

// record is a row of the table of records. Its Fence is 0 if it is absent or deleted.
type record struct {
	durable.StoredRecord
	view []byte
	next backends.Fence // the fence after the next write
}

func decodeRecord(row sheets.Row) (record, error) {
	if row == nil {
		return record{next: 1}, nil
	}
	d := newDecoder(row)
	fence, _ := ecma.Finite(row[columnFence])
	d.require(fence >= 1 && fence < ecma.MaxSafeInteger, columnFence)
	r := record{next: backends.Fence(fence) + 1}
	if state := text(row, columnState); state != stateDeleted {
		r.Fence, r.Behind, r.Parked = backends.Fence(fence), state != stateProjected, state == stateParked
		r.Body, r.Refusal, r.view = d.bytes(columnBody), string(d.bytes(columnRefusal)), d.bytes(columnView)
		d.require(state == stateProjected || state == statePending || state == stateParked, columnState)
		d.require(r.Body != nil, columnBody)
	}
	return r, d.err
}
