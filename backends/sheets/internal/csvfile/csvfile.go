// Package csvfile reads tables from CSV files as spreadsheet programs save them, and writes files
// that read back without loss. Errors name lines and columns, never values, and the flags of the
// command sheetsq that resolve them.
package csvfile

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"
)

// maxTitleRows is how many rows that are not empty may precede the header.
const maxTitleRows = 20

// File is a CSV file whose header has been matched with the columns of a table.
type File struct {
	// Columns has the table's name for each field of a record, "" for a field that is ignored.
	Columns []string
	// Key is the index of the key in Columns.
	Key int
	// Skipped is the number of title rows above the header.
	Skipped int

	table  []string // all columns of the table
	opts   Options
	header Record
	names  headerNames
	body   scanner
}

// Record is a row of a file.
type Record struct {
	Line   int // where it begins, from 1
	Fields []string

	quoted []int // the indexes of the fields that have quotes without needing them
	bare   bool  // whether a field that is not blank has no quotes
}

// Open finds the delimiter and the header: the first row that names the most columns.
func Open(text string, columns []string, key string, opts Options) (*File, error) {
	if blank(text) {
		return nil, errors.New("the file is empty")
	}
	var best *File
	for _, delimiter := range []string{",", ";", "\t", "|"} {
		s := scanner{rest: text, delimiter: delimiter, line: 1}
		for skipped := range maxTitleRows + 1 {
			header, err := s.next()
			if err != nil || header.Fields == nil {
				break
			}
			f := &File{Columns: match(header.Fields, columns), Skipped: skipped, table: columns, opts: opts, header: header, body: s}
			if f.Key = slices.Index(f.Columns, key); f.Key >= 0 && (best == nil || f.matched() > best.matched()) {
				best = f
			}
		}
	}
	if best == nil && strings.Contains(text, "\x00") { // UTF-16 without a mark can pass as UTF-8.
		return nil, fmt.Errorf("the file is %w or -encoding utf-16le", ErrEncoding)
	}
	if best == nil {
		return nil, fmt.Errorf("the file lacks the key column, %q: no header in its first rows names it", key)
	}
	best.names = best.headerNames()
	if err := best.checkTitles(text); err != nil {
		return nil, err
	}
	best.detectPadding()
	return best, best.checkHeader(columns)
}

// match returns the column that each header names: exactly, or else regardless of case and spaces if
// only one column fits.
func match(headers, columns []string) []string {
	loose := map[string][]string{}
	for _, c := range columns {
		loose[fold(c)] = append(loose[fold(c)], c)
	}
	names := make([]string, len(headers))
	for i, header := range headers {
		if header, _ = unescape(header); slices.Contains(columns, header) {
			names[i] = header
		} else if fits := loose[fold(header)]; len(fits) == 1 {
			names[i] = fits[0]
		}
	}
	return names
}

func fold(name string) string {
	words := strings.Fields(strings.ReplaceAll(name, "_", " "))
	return strings.ToLower(norm.NFC.String(strings.Join(words, " ")))
}

func (f *File) matched() int {
	return len(slices.DeleteFunc(slices.Clone(f.Columns), func(name string) bool { return name == "" }))
}

func (f *File) checkHeader(columns []string) error {
	for i, name := range f.Columns {
		switch header := f.header.Fields[i]; {
		case name == "" && !blank(header) && !f.opts.SkipUnknown:
			return fmt.Errorf("line %d: column %d, %.50q, is not in the table, which has %q; -skip-unknown ignores it", f.header.Line, i+1, header, columns)
		case name != "" && slices.Index(f.Columns, name) != i:
			return fmt.Errorf("line %d: column %q is there twice", f.header.Line, name)
		}
	}
	return nil
}

// detectPadding makes a space part of the delimiter if it follows every delimiter of the file.
func (f *File) detectPadding() {
	for i, header := range f.header.Fields {
		if padded := strings.HasPrefix(header, " ") && header != f.Columns[i]; padded != (i > 0) {
			return
		}
	}
	padded := *f
	padded.body.delimiter += " "
	for _, err := range padded.Records() {
		if err != nil {
			return
		}
	}
	if len(f.Columns) > 1 {
		*f = padded
	}
}

// quotesMarkText reports whether the file is quoted as [Write] does it. Other programs quote every
// field, or all text, and their quotes say nothing about a number.
func (f *File) quotesMarkText() bool {
	if f.body.delimiter != "," || len(f.header.quoted) > 0 || !strings.Contains(f.body.rest, `"`) {
		return false
	}
	for r := range f.Records() {
		if slices.ContainsFunc(r.quoted, func(i int) bool { return i >= len(r.Fields) || guess(r.Fields[i]) == Text }) {
			return false
		}
	}
	return true
}

// Records yields the rows below the header that are not empty, each with one field per column. It
// ends after an error. Each call parses the text again, so memory does not grow with the file.
func (f *File) Records() iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		for s := f.body; ; {
			r, err := s.next()
			if err == nil && r.Fields == nil {
				return
			}
			if err == nil {
				r.Fields, err = f.align(r)
			}
			if !yield(r, err) || err != nil {
				return
			}
		}
	}
}

// align returns one field per column. A short row is an error, because it may have been cut off.
func (f *File) align(r Record) ([]string, error) {
	if err := f.checkNotHeader(r); err != nil {
		return nil, err
	}
	for i := range max(len(r.Fields), len(f.Columns)) {
		switch named := i < len(f.Columns) && !blank(f.header.Fields[i]); {
		case named && i >= len(r.Fields):
			return nil, fmt.Errorf("line %d ends before column %.50q", r.Line, f.header.Fields[i])
		case named, i >= len(r.Fields), blank(r.Fields[i]):
		case f.followsLastHeader(i):
			return nil, fmt.Errorf("line %d: field %d has no header; a value that contains %q needs quotes", r.Line, i+1, f.body.delimiter)
		case !f.opts.SkipUnknown: // Such as the row numbers of pandas and R.
			return nil, fmt.Errorf("line %d: field %d has no header; -skip-unknown ignores it", r.Line, i+1)
		}
	}
	fields := make([]string, len(f.Columns))
	copy(fields, r.Fields)
	for i := range fields {
		if f.opts.Trim {
			fields[i] = strings.TrimSpace(fields[i])
		}
		if slices.Contains(f.opts.Missing, fields[i]) && (f.opts.QuotedMissing == "blank" || !slices.Contains(r.quoted, i)) {
			fields[i] = ""
		}
	}
	return fields, nil
}

// namesAllColumns reports whether r would match the columns of the header, in any order and spelling. A single column does not
// count, because its name may well be a value.
func (f *File) namesAllColumns(r Record) bool {
	key := strings.TrimSpace(f.header.Fields[f.Key])
	isKey := func(field string) bool { return strings.EqualFold(strings.TrimSpace(field), key) }
	if !slices.ContainsFunc(r.Fields, isKey) || f.matched() < 2 { // Most rows need no further look.
		return false
	}

	names := match(r.Fields, f.table)
	return !slices.ContainsFunc(f.Columns, func(column string) bool { return column != "" && !slices.Contains(names, column) })
}

// followsLastHeader reports whether no field from i on has a header. A value there may be part of the one before it.
func (f *File) followsLastHeader(i int) bool {
	return i >= len(f.header.Fields) || !slices.ContainsFunc(f.header.Fields[i:], func(header string) bool { return !blank(header) })
}

func blank(text string) bool { return strings.TrimSpace(text) == "" }
