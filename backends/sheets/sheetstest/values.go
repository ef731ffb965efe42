package sheetstest

import (
	"cmp"
	"errors"

	"google.golang.org/api/sheets/v4"
)

// valueOptions is how values.get and values.batchGet want their values.
type valueOptions struct {
	render     string // FORMATTED_VALUE, UNFORMATTED_VALUE or FORMULA.
	byColumns  bool
	beyondGrid bool // A range that begins beyond the grid is empty, not refused.
}

func parseValueOptions(render, dimension string) (valueOptions, error) {
	o := valueOptions{render: cmp.Or(render, "FORMATTED_VALUE"), byColumns: dimension == "COLUMNS"}
	switch o.render {
	case "FORMATTED_VALUE", "UNFORMATTED_VALUE", "FORMULA":
	default:
		return o, firmly("Invalid value at 'value_render_option': %q", o.render)
	}
	if dimension != "" && dimension != "ROWS" && dimension != "COLUMNS" {
		return o, firmly("Invalid value at 'major_dimension': %q", dimension)
	}
	return o, nil
}

func (b *book) values(text string, o valueOptions) (*sheets.ValueRange, error) {
	a, err := b.parseA1(text)
	if e, ok := errors.AsType[*apiError](err); ok && e.beyondGrid && o.beyondGrid {
		return &sheets.ValueRange{Range: text, MajorDimension: o.dimension()}, nil
	}
	if err != nil {
		return nil, err
	}
	return a.valueRange(o), nil
}

func (a area) valueRange(o valueOptions) *sheets.ValueRange {
	return &sheets.ValueRange{Range: a.String(), MajorDimension: o.dimension(), Values: a.values(o)}
}

func (o valueOptions) dimension() string {
	if o.byColumns {
		return "COLUMNS"
	}
	return "ROWS"
}

// values leaves out trailing blanks in both dimensions. A blank in front of a value is "".
func (a area) values(o valueOptions) [][]any {
	n, m, at := a.rows(), a.cols(), func(i, j int) any { return a.tab.at(a.row+i, a.col+j) }
	n = min(n, max(0, len(a.tab.data)-a.row))
	if o.byColumns {
		n, m = a.cols(), n
		rows := at
		at = func(i, j int) any { return rows(j, i) }
	}
	var lines [][]any
	full := 0
	for i := range n {
		line := []any{}
		for j := range m {
			if v := at(i, j); v != nil {
				for len(line) < j {
					line = append(line, "")
				}
				line = append(line, o.show(v))
			}
		}
		lines = append(lines, line)
		if len(line) > 0 {
			full = len(lines)
		}
	}
	return lines[:full]
}

func (o valueOptions) show(v any) any {
	if c, ok := v.(Computed); ok && o.render == "FORMULA" {
		return string(c.Formula)
	} else if ok && c.Value != nil {
		v = c.Value
	} else if ok {
		return formatted(c)
	}
	f, isFormula := v.(Formula)
	switch {
	case isFormula && o.render == "FORMULA":
		return string(f)
	case isFormula || o.render == "FORMATTED_VALUE":
		return formatted(v)
	}
	return v
}

func (b *book) batchGet(ranges []string, o valueOptions) (any, error) {
	res := &sheets.BatchGetValuesResponse{SpreadsheetId: b.id}
	for _, text := range ranges {
		v, err := b.values(text, o)
		if err != nil {
			return nil, err
		}
		res.ValueRanges = append(res.ValueRanges, v)
	}
	return res, nil
}
