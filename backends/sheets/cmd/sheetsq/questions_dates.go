package main

import (
	"context"
	"errors"
	"slices"

	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets/internal/grid"
	"github.com/goferry/goferry/schedule"
)

// dates formats a column, and inserts two rows as a sync does: one below the header, and one below that.
func (p *prober) dates(ctx context.Context) (string, error) {
	const days, anyGridRows = 46145.5, 3
	sheet, marker := int64(p.b), float64(p.nextID())
	requests := slices.Concat(
		[]*sheetsv4.Request{grid.ClearNumberFormat(sheet, 0), grid.FormatAsDate(sheet, 0)},
		grid.Room(sheet, 2, 1, anyGridRows),
		grid.Room(sheet, 3, 1, anyGridRows),
		[]*sheetsv4.Request{p.b.write(2, days, days, marker)},
	)
	rejected, err := refused(p.send(ctx, requests...))
	if rejected || err != nil {
		return no, err
	}

	_ = schedule.Sleep(ctx, staleFor) // If it fails, so does the read.
	view, err := p.client.ReadIn(ctx, grid.Formats, p.b.column())
	if err != nil {
		return "", err
	}
	if p.b.cell(view, 4) != marker {
		return "", errors.New("the read does not show the write")
	}

	isDate := func(row int) bool {
		return p.b.cell(view, row) == days && view.Tabs[p.b.title()].Cell(row, 0).Unit == grid.Date
	}
	return answer(isDate(2) && isDate(3), nil)
}
