package sheets

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// usable returns an error unless the first row of a visible sheet has the key column and none of
// columns twice, or is blank without a table below it.
func usable(tab *grid.Tab, key string, columns ...string) error {
	refuse := func(at int, detail string) error {
		return &Error{Code: CodeSchemaDrift, Sheet: tab.Title, Row: at, Detail: detail}
	}
	if tab.Width(1) > 0 {
		if drift := visibleDrift(tab, []string{key}, columns...); drift != "" {
			return refuse(1, drift)
		}
		return nil
	}
	for at, last := 2, tab.Last(); at <= last; at++ {
		cells := slices.DeleteFunc(tab.Row(at, tab.Width(at)), func(v any) bool { return v == nil })
		if len(cells) > 1 || len(cells) == 1 && resembles(fmt.Sprint(cells[0]), key) {
			return refuse(at, "the first row is blank and a table begins here; its header must be in row 1")
		}
	}
	return nil
}

// resembles reports whether two headers differ at most in case, spacing, hyphens and underscores.
func resembles(a, b string) bool {
	bare := func(r rune) rune {
		if unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) || r == '_' || r == '-' {
			return -1
		}
		return r
	}
	return strings.EqualFold(strings.Map(bare, a), strings.Map(bare, b))
}

// adoptable is usable for a sheet from which columns are about to be imported. It also refuses a
// header that almost matches one of them, because the import would miss its values. Matching loosely
// instead would make processes of earlier releases add a second column.
func adoptable(tab *grid.Tab, key string, columns []string, existing ...string) error {
	_, header, _ := headerOf(tab)
	for _, name := range union(header, columns)[len(header):] {
		for c, text := range header {
			if resembles(text, name) && name != versionHeader && !slices.Contains(columns, text) && !slices.Contains(existing, text) {
				return &Error{Code: CodeSchemaDrift, Sheet: tab.Title, Row: 1, Detail: fmt.Sprintf(
					"column %s has the header %q, but the table's is %q; make them the same", grid.Column(c), text, name)}
			}
		}
	}
	return usable(tab, key, slices.Concat(columns, existing)...)
}

// addColumns returns the requests that add missing columns to both sheets, and import the values
// that people keep under a new header. That must be one batch: once the table has the column, a
// sync of any process overwrites it.
func addColumns(canonical, visible *table, columns []string) ([]*sheetsv4.Request, error) {
	_, header, _ := headerOf(canonical.tab)
	added := union(header, columns)[len(header):]
	if err := adoptable(visible.tab, visible.keyHeader, added, header...); err != nil {
		return nil, err
	}
	requests := append(missingColumns(canonical.tab, columns), missingColumns(visible.tab, columns)...)
	for i, name := range added {
		cells, err := columnValues(canonical, visible, name)
		if err != nil {
			return nil, err
		}
		if len(cells) > 0 {
			requests = append(requests, grid.Write(canonical.tab.ID, 2, len(header)+i, cells))
		}
	}
	if batchLength(requests) < len(requests) {
		return nil, &Error{Code: CodeSchemaDrift, Sheet: visible.tab.Title, Detail: fmt.Sprintf(
			"the new columns %q hold more than one request can import; rename them in the sheet, call Initialize, and write the values by transactions", added)}
	}
	return requests, nil
}

// columnValues returns a column of the visible sheet in the row order of the canonical one, from
// row 2 to its last value.
func columnValues(canonical, visible *table, name string) ([][]any, error) {
	var cells [][]any
	for _, row := range visible.order {
		refuse := func(why string) ([][]any, error) {
			return nil, &Error{Code: CodeSchemaDrift, Sheet: visible.tab.Title, Row: row.at, Detail: fmt.Sprintf("cannot import the new column %q: %s", name, why)}
		}
		v, problem := visible.meant(row.at, name)
		target := canonical.rows[row.key]
		switch {
		case problem != "":
			return refuse(problem)
		case v == nil:
			continue
		case target == nil || visible.rows[row.key] != row:
			return refuse("the row's key is repeated or not in the table; correct or clear the key")
		}
		for len(cells) < target.at-1 {
			cells = append(cells, []any{nil})
		}
		cells[target.at-2][0] = v
	}
	return cells, nil
}
