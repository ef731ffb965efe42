package grid

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets/internal/ecma"
)

var (
	// refusedRequest matches the beginning of a message that names a request of a batch.
	refusedRequest = regexp.MustCompile(`^Invalid requests\[(\d+)\][.\w]*: *`)
	// plainWords matches a message up to the first quote, bracket or colon, which may introduce a value. It passes
	// an index, as in rowIndex[5].
	plainWords = regexp.MustCompile(`^(?:[A-Za-z0-9 ,._-]|\b'\b|\b\[\d+\]){0,200}`)
	word       = regexp.MustCompile(`[A-Za-z0-9]+`)
)

// explain adds to f which of requests the service has refused, and its reason.
func (f *Failure) explain(message string, requests []*sheetsv4.Request) {
	name := ""
	if match := refusedRequest.FindStringSubmatch(message); match != nil {
		message = message[len(match[0]):]
		if i, err := strconv.Atoi(match[1]); err == nil && i < len(requests) {
			f.Request = i + 1
			name = fmt.Sprintf("request %d of %d (%s)", i+1, len(requests), describe(requests[i]))
			f.SheetID, f.OnSheet = SheetOf(requests[i])
			f.AddsCells = addsCells(requests[i])
			requests = requests[i : i+1]
		}
	}

	reason := withoutValues(message, requests)
	if name != "" && reason != "" {
		name += ": "
	}
	f.Cause = name + reason
}

// withoutValues returns the part of a message that cannot be a quotation. Words that are also in the
// cells of requests are hidden, in case the service repeats a value without quoting it.
func withoutValues(message string, requests []*sheetsv4.Request) string {
	text := plainWords.FindString(message)

	private := map[string]bool{}
	for _, r := range requests {
		if r.UpdateCells == nil {
			continue
		}
		for _, row := range r.UpdateCells.Rows {
			for _, cell := range row.Values {
				value, _ := ecma.String(valueOf(&sheetsv4.CellData{EffectiveValue: cell.UserEnteredValue}))
				for _, w := range word.FindAllString(value, -1) {
					private[w] = true
				}
			}
		}
	}

	text = word.ReplaceAllStringFunc(text, func(w string) string {
		if private[w] {
			return "*"
		}
		return w
	})
	return strings.TrimRight(text, " ,.")
}

// describe returns the kind of a request as the API names it, and the rows that it concerns.
func describe(r *sheetsv4.Request) string {
	switch {
	case r.UpdateCells != nil && r.UpdateCells.Start != nil:
		start := r.UpdateCells.Start
		return fmt.Sprintf("updateCells from %s%d", Column(int(start.ColumnIndex)), start.RowIndex+1)
	case r.DeleteDimension != nil:
		span := r.DeleteDimension.Range
		return fmt.Sprintf("deleteDimension of %s %d to %d", strings.ToLower(span.Dimension), span.StartIndex+1, span.EndIndex)
	}

	text, _ := json.Marshal(r) // It cannot fail: the client has done the same.
	return word.FindString(string(text))
}

func addsCells(r *sheetsv4.Request) bool {
	return r.AddSheet != nil || r.AppendDimension != nil || r.InsertDimension != nil
}

// SheetOf returns the sheet whose cells, rows or columns a request changes, and false for other requests.
func SheetOf(r *sheetsv4.Request) (sheetID int64, ok bool) {
	switch {
	case r.UpdateCells != nil && r.UpdateCells.Start != nil:
		return r.UpdateCells.Start.SheetId, true
	case r.RepeatCell != nil:
		return r.RepeatCell.Range.SheetId, true
	case r.AppendDimension != nil:
		return r.AppendDimension.SheetId, true
	case r.InsertDimension != nil:
		return r.InsertDimension.Range.SheetId, true
	case r.DeleteDimension != nil:
		return r.DeleteDimension.Range.SheetId, true
	}
	return 0, false
}
