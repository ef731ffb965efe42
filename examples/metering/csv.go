package main

import (
	"bufio"
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode"

	xunicode "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/runes"
	"golang.org/x/text/transform"

	"github.com/goferry/goferry"
)

// reader reads usage records. It rejects what it would have to guess, such as 1.000 units.
type reader struct {
	csv                 *csv.Reader
	id, customer, units int // the columns
}

func newReader(file io.Reader) (*reader, error) {
	// A byte order mark selects UTF-16, and files that were joined have one each. Invalid bytes become U+FFFD.
	marks := runes.Predicate(func(r rune) bool { return r == '\uFEFF' })
	text := bufio.NewReader(transform.NewReader(file, transform.Chain(xunicode.BOMOverride(transform.Nop), runes.Remove(marks))))
	r := &reader{csv: csv.NewReader(text)}
	start, _ := text.Peek(text.Size())
	if i := bytes.IndexAny(start, ",;\t"); i >= 0 {
		r.csv.Comma = rune(start[i])
	}
	r.csv.TrimLeadingSpace = r.csv.Comma != '\t'
	header, err := r.next()
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	column := func(name string) int {
		named := func(cell string) bool { return strings.EqualFold(cell, name) }
		if i := slices.IndexFunc(header, named); !slices.ContainsFunc(header[i+1:], named) {
			return i
		}
		return -1
	}
	if r.id, r.customer, r.units = column("id"), column("customer"), column("units"); min(r.id, r.customer, r.units) < 0 {
		return nil, errors.New("line 1: want a header with id, customer and units once each, in UTF-8 with LF or CRLF line ends")
	}
	return r, nil
}

// next returns the cells of the next row that has any, without surrounding spaces. A no-break space, which
// comes with text from a web page, becomes an ordinary one.
func (r *reader) next() ([]string, error) {
	for {
		cells, err := r.csv.Read() // Its errors name the line.
		for i := range cells {
			cells[i] = strings.TrimSpace(strings.ReplaceAll(cells[i], "\u00a0", " "))
		}
		if strings.Join(cells, "") != "" || err != nil && !errors.Is(err, csv.ErrFieldCount) {
			return cells, err
		}
	}
}

// read returns up to n records with their line numbers. An error, io.EOF included, follows them.
func (r *reader) read(n int) (requests []goferry.Request[int64], lines []int, _ error) {
	for range n {
		cells, err := r.next()
		if err != nil {
			return requests, lines, err
		}
		line, _ := r.csv.FieldPos(0)
		if cells[r.id] == "" || cells[r.customer] == "" || strings.ContainsFunc(cells[r.customer], unicode.IsControl) {
			return requests, lines, fmt.Errorf("line %d: id or customer is empty, or customer has a control character", line)
		}
		if strings.ContainsRune(cells[r.id]+cells[r.customer], unicode.ReplacementChar) {
			return requests, lines, fmt.Errorf("line %d: id or customer is not valid text: save the file as UTF-8", line)
		}
		units, err := strconv.ParseUint(strings.TrimSuffix(cells[r.units], ".0"), 10, 63) // pandas may write 7 as 7.0.
		if err != nil {
			return requests, lines, fmt.Errorf("line %d: units is %q: want only digits, and less than 2^63", line, cells[r.units])
		}
		requests = append(requests, goferry.Request[int64]{Key: cells[r.customer], ID: cells[r.id], Command: int64(units)})
		lines = append(lines, line)
	}
	return requests, lines, nil
}
