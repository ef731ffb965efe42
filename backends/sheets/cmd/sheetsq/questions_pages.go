package main

import (
	"context"

	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// clipped asks for rows far below the grid, as the first read of a table of unknown size does.
func (p *prober) clipped(ctx context.Context) (string, error) {
	const farBelow = 20_000
	value := float64(p.nextID())
	ranges := []string{grid.RowSpan(p.a.title(), 1, farBelow), grid.ColumnRange(p.b.title(), 0, 1, farBelow)}

	view, err := p.client.Repeat(ctx, []*sheetsv4.Request{p.a.write(1, value), p.b.write(1, value)}, ranges...)
	if rejected, err := refused(view, err); rejected || p.a.cell(view, 1) != value || p.b.cell(view, 1) != value {
		return no, err
	}

	rejected, err := refused(p.client.Read(ctx, ranges...))
	return answer(!rejected, err)
}

// height asks for one cell only, because the response must still have the size of the whole grid.
func (p *prober) height(ctx context.Context) (string, error) {
	before, err := p.look(ctx)
	if err != nil || before.Tabs[p.a.title()] == nil {
		return no, err
	}

	rows := before.Tabs[p.a.title()].Rows
	requests := append(grid.Room(int64(p.a), 2, 3, rows), grid.DeleteRows(int64(p.a), 2, 2))
	after, err := p.client.Batch(ctx, requests, grid.ColumnRange(p.a.title(), 0, 1, 1))
	if err != nil || after.Tabs[p.a.title()] == nil {
		return no, err
	}
	return answer(after.Tabs[p.a.title()].Rows == rows+2, nil)
}

// manyRanges asks for every second row, as a page of scattered rows does.
func (p *prober) manyRanges(ctx context.Context) (string, error) {
	const last = 5200
	var ranges []string
	for row := 2; row <= last; row += 2 {
		ranges = append(ranges, grid.ColumnRange(p.b.title(), 0, row, row))
	}

	value := float64(p.nextID())
	view, err := p.client.Repeat(ctx, []*sheetsv4.Request{grid.AddRows(int64(p.b), last), p.b.write(last, value)}, ranges...)
	if grid.Rejected(err) {
		return no, nil
	}
	return answer(p.b.cell(view, last) == value, err)
}
