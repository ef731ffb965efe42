package main

import (
	"context"
	"fmt"

	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// transient applies requests to a sheet that exists only within one batch, and returns their replies.
func (p *prober) transient(ctx context.Context, requests ...*sheetsv4.Request) ([]*sheetsv4.Response, error) {
	requests = append([]*sheetsv4.Request{grid.AddTab(int64(p.absent), p.absent.title(), 2, 1, true)}, requests...)
	got, err := p.service.Spreadsheets.BatchUpdate(p.id, &sheetsv4.BatchUpdateSpreadsheetRequest{
		Requests: append(requests, grid.DeleteTab(int64(p.absent))),
	}).Context(ctx).Do()
	if err != nil {
		return nil, err
	}
	return got.Replies[min(1, len(got.Replies)):], nil
}

// filtered hides two rows, overwrites one and deletes the other. Each try has rows of its own.
func (p *prober) filtered(ctx context.Context, n int) string {
	top, client := 500+10*n, grid.NewClient(p.service, p.id)
	filter := &sheetsv4.Request{SetBasicFilter: &sheetsv4.SetBasicFilterRequest{Filter: &sheetsv4.BasicFilter{
		Range:    &sheetsv4.GridRange{SheetId: int64(p.a), StartRowIndex: int64(top - 1), EndRowIndex: int64(top + 3)},
		Criteria: map[string]sheetsv4.FilterCriteria{"0": {HiddenValues: []string{"hidden"}}},
	}}}
	rows := grid.Write(int64(p.a), top, 0, [][]any{{"header"}, {"hidden"}, {"hidden"}, {"shown"}})
	if _, err := client.Batch(ctx, []*sheetsv4.Request{rows, filter}); err != nil {
		return ""
	}
	edits := []*sheetsv4.Request{text(p.a, top+2, "new"), grid.DeleteRows(int64(p.a), top+1, top+1)}
	view, err := client.Batch(ctx, edits, p.a.at(fmt.Sprintf("A%d:A%d", top, top+3)))
	if err != nil {
		return ""
	}
	got := fmt.Sprint([]any{p.a.cell(view, top+1), p.a.cell(view, top+2), p.a.cell(view, top+3)})
	if got != "[new shown <nil>]" {
		return "not treated like others: " + got
	}
	return "written and deleted like others"
}

// openProtection counts the editors that the service fills in. If they are all who may edit the file,
// the protection stops nobody. The report is public, so it has no addresses.
func (p *prober) openProtection(ctx context.Context, _ int) string {
	replies, err := p.transient(ctx, &sheetsv4.Request{AddProtectedRange: &sheetsv4.AddProtectedRangeRequest{
		ProtectedRange: &sheetsv4.ProtectedRange{Range: &sheetsv4.GridRange{SheetId: int64(p.absent)}},
	}})
	if err != nil || len(replies) == 0 || replies[0].AddProtectedRange == nil || replies[0].AddProtectedRange.ProtectedRange == nil {
		return ""
	}
	e := replies[0].AddProtectedRange.ProtectedRange.Editors
	switch {
	case e == nil:
		return "editors that the reply does not list"
	case len(e.Users) > 2 || len(e.Groups) > 0 || e.DomainUsersCanEdit:
		return fmt.Sprintf("%d users, %d groups, the domain: %v; set Config.Editors", len(e.Users), len(e.Groups), e.DomainUsersCanEdit)
	}
	return "at most two users (conclusive if the file has a third editor)"
}

func (p *prober) insertAtEnd(ctx context.Context, _ int) string {
	_, err := p.transient(ctx, &sheetsv4.Request{InsertDimension: &sheetsv4.InsertDimensionRequest{
		Range: &sheetsv4.DimensionRange{SheetId: int64(p.absent), Dimension: "ROWS", StartIndex: 2, EndIndex: 3},
	}})
	return replyTo(err)
}
