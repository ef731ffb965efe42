package sheets

import (
	"cmp"
	"context"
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
	if at := displacedHeader(tab, key, columns); at > 0 {
		return refuse(at, fmt.Sprintf("the header is in row %d, but must be in row 1", at))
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

// displacedHeader returns the row of a header that stands below the first row, or 0. That row has the key
// column and more of the table's headers than the first, so that a record is not mistaken for it.
func displacedHeader(tab *grid.Tab, key string, columns []string) int {
	if visibleDrift(tab, []string{key}) == "" {
		return 0
	}

	count := func(at int, names ...string) (n int) {
		for _, cell := range tab.Row(at, tab.Width(at)) {
			text, isText := cell.(string)
			if isText && slices.ContainsFunc(names, func(name string) bool { return resembles(text, name) }) {
				n++
			}
		}
		return n
	}
	headers := union(columns, []string{key})
	for at, last := 2, tab.Last(); at <= last; at++ {
		if count(at, key) > 0 && count(at, headers...) > count(1, headers...) {
			return at
		}
	}
	return 0
}

// checkHeader is [usable] for a view of the first row. If that is not the header, it reads the whole sheet
// to say where the header is.
func (q *Queue) checkHeader(ctx context.Context, firstRow *grid.Tab, key string, columns []string) error {
	unusable := usable(firstRow, key, columns...)
	if unusable == nil {
		return nil
	}

	ctx, cancel := patient(ctx)
	defer cancel()
	view, err := q.client.Read(ctx, unpaged(firstRow.Title))
	if err != nil || view.Tabs[firstRow.Title] == nil {
		return unusable
	}
	return cmp.Or(usable(view.Tabs[firstRow.Title], key, columns...), unusable)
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

// addColumns returns the requests that add missing columns to both sheets, and import the values
// that people keep under a new header. That must be one batch: once the table has the column, a
// sync of any process overwrites it.
func addColumns(canonical, visible *table, columns []string) ([]*sheetsv4.Request, error) {
	_, header, _ := headerOf(canonical.tab)
	added := union(header, columns)[len(header):]
	var found problems
	found.addSimilarHeaders(visible.tab, added, header...)
	if err := cmp.Or(found.asError(visible.tab), usable(visible.tab, visible.keyHeader, slices.Concat(added, header)...)); err != nil {
		return nil, err
	}

	requests := append(missingColumns(canonical.tab, columns), missingColumns(visible.tab, columns)...)
	for i, name := range added {
		if cells := columnValues(canonical, visible, name, &found); len(cells) > 0 {
			requests = append(requests, grid.Write(canonical.tab.ID, 2, len(header)+i, cells))
		}
	}
	if err := found.asError(visible.tab); err != nil {
		return nil, err
	}
	if batchLength(requests) < len(requests) {
		return nil, &Error{Code: CodeSchemaDrift, Sheet: visible.tab.Title, Detail: fmt.Sprintf(
			"the new columns %q hold more than one request can import; rename them in the sheet, call Initialize, and write the values by transactions", added)}
	}
	return requests, nil
}

// columnValues returns a column of the visible sheet in the row order of the canonical one, from
// row 2 to its last value. It adds the cells that cannot be imported to found.
func columnValues(canonical, visible *table, name string, found *problems) [][]any {
	var cells [][]any
	for _, row := range visible.order {
		v, problem := visible.meant(row.at, name)
		if v == nil && problem == "" {
			continue
		}

		target := canonical.rows[row.key]
		problem = cmp.Or(problem, typeProblem(visible.types, name, v))
		if problem == "" && (target == nil || visible.rows[row.key] != row) {
			problem = "the row's key is repeated or not in the table; correct or clear the key"
		}
		if problem != "" {
			found.add(fmt.Sprintf("cannot import the new column %q: %s", name, problem), visible.placeOf(row.at, name))
			continue
		}

		for len(cells) < target.at-1 {
			cells = append(cells, []any{nil})
		}
		cells[target.at-2][0] = v
	}
	return cells
}
