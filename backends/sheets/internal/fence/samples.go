package fence

import (
	"slices"

	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets/internal/ecma"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// samples are values that a service might unquote, trim or round.
var samples = []any{"'007", " two\r\nlines ", float64(ecma.MaxSafeInteger)}

// WriteSamples returns a request, for the commit after from, that writes sample values to the unused end of the fence
// row. Every response shows that row, and later commits replace it, so the test needs no call or cell of its own.
func WriteSamples(from State) *sheetsv4.Request {
	return grid.Write(sheetID(from), 2, columns-len(samples), [][]any{samples})
}

// HasSamples reports whether the response to a commit shows the values of [WriteSamples] unchanged.
func HasSamples(view *grid.View) bool {
	tab := view.Tabs[Title]
	return tab != nil && slices.Equal(tab.Row(2, columns)[columns-len(samples):], samples)
}
