package sheetstest

import (
	"google.golang.org/api/sheets/v4"
)

// P3 is [P1], except that creating developer metadata with an id that is in use succeeds.
//
// Deprecated: The service documents the opposite, and the queue's fence does not hold under P3.
const P3 Profile = 2

// OpGetByDataFilter is the method spreadsheets.getByDataFilter.
//
// Deprecated: The server models only filters that are ranges. Use [OpGet].
const OpGetByDataFilter Op = "spreadsheets.getByDataFilter"

func decodeGetByDataFilter(sent *input, a *action) error {
	var req sheets.GetSpreadsheetByDataFilterRequest
	a.read = func(b *book) (any, error) {
		var ranges []string
		for _, f := range req.DataFilters {
			switch {
			case f == nil || f.DeveloperMetadataLookup != nil:
				return nil, unmodelled("a data filter that is not a range")
			case f.GridRange != nil:
				at, err := b.area(f.GridRange)
				if err != nil {
					return nil, err
				}
				ranges = append(ranges, at.String())
			default:
				ranges = append(ranges, f.A1Range)
			}
		}
		return b.get(ranges, sent.grid(req.IncludeGridData))
	}
	return decode(sent.body, &req)
}
