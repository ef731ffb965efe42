package sheets

import (
	"fmt"
	"strings"

	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// place is a cell, or a row. Rows count from 1 and columns from 0.
type place struct{ row, column int }

// The columns of places that are not cells.
const (
	wholeRow = -1
	noCell   = -2 // The text of the problem says where it is.
)

func (p place) String() string {
	if p.column < 0 {
		return fmt.Sprint("row ", p.row)
	}
	return fmt.Sprint(grid.Column(p.column), p.row)
}

// problems collects what is wrong with a sheet, so that one error can list all of it. Places with the
// same problem are listed together. The zero value has none.
type problems struct {
	texts  []string // in the order in which they were found
	places map[string][]place
	count  int
}

// maxListed is how many cells and ranges an error names.
const maxListed = 200

func (p *problems) add(text string, at place) {
	if p.places == nil {
		p.places = map[string][]place{}
	}
	if p.places[text] == nil {
		p.texts = append(p.texts, text)
	}
	p.places[text] = append(p.places[text], at)
	p.count++
}

// asError returns the problems as an *Error, or nil if there are none.
func (p *problems) asError(tab *grid.Tab) error {
	if p.count == 0 {
		return nil
	}

	var lines []string
	room, cut := maxListed, false
	for i, text := range p.texts {
		if room <= 0 {
			cut = true
			break
		}

		// One frequent problem must not crowd out the others.
		share := max(1, room-(len(p.texts)-i-1))
		ranges := joinPlaces(p.places[text])
		if len(ranges) > share {
			ranges, cut = append(ranges[:share], "..."), true
		}
		room -= min(share, len(ranges))

		if p.places[text][0].column != noCell {
			text = strings.Join(ranges, ", ") + ": " + text
		}
		lines = append(lines, text)
	}

	err := &Error{Code: CodeSchemaDrift, Sheet: tab.Title, Detail: lines[0]}
	if p.count == 1 {
		err.Row = p.places[p.texts[0]][0].row
		return err
	}

	heading := fmt.Sprintf("%d problems", p.count)
	if cut {
		heading += ", of which the first are"
	}
	err.Detail = heading + ":\n  " + strings.Join(lines, "\n  ")
	return err
}

// joinPlaces names places, and makes ranges of those that are below one another.
func joinPlaces(places []place) []string {
	var ranges []string
	for i := 0; i < len(places); i++ {
		first := places[i]
		for i+1 < len(places) && places[i+1] == (place{places[i].row + 1, first.column}) {
			i++
		}

		switch last := places[i]; {
		case last == first:
			ranges = append(ranges, first.String())
		case first.column < 0:
			ranges = append(ranges, fmt.Sprintf("rows %d to %d", first.row, last.row))
		default:
			ranges = append(ranges, first.String()+":"+last.String())
		}
	}
	return ranges
}
