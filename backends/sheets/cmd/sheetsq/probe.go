package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"time"

	"github.com/urfave/cli/v3"
	"golang.org/x/sync/errgroup"
	"google.golang.org/api/googleapi"
	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets/internal/grid"
	"github.com/goferry/goferry/schedule"
)

// question is something that the documentation of the service does not say.
type question struct {
	ask  string
	need string // What package sheets relies on, "" for nothing.
	try  func(p *prober, ctx context.Context, n int) string
}

// questions take fewer than 60 writes, which is the quota of a minute.
var questions = []question{
	{"A metadata id that is in use is", "refused", (*prober).usedID},
	{"Of ten batches at once that create one metadata id,", "one is applied", once((*prober).race)},
	{"A batch that reads two sheets while others write both sees", "one moment", once((*prober).moments)},
	{"A row that a filter hides is", "written and deleted", (*prober).filtered},
	{"A protection without a list of editors admits", "", (*prober).openProtection},
	{"Inserting rows at the end of the grid gets", "", (*prober).insertAtEnd},
	{"A write to a sheet that is not there gets", "", (*prober).badWrite},
	{"The length of a text counts", "", (*prober).length},
	{"A text with a NUL is", "", (*prober).nul},
	{"An empty text leaves", "", (*prober).empty},
	{"A read right after a write is", "", once((*prober).stale)},
	{"values.get of a row beyond the grid gets", "", (*prober).readBeyond},
	{"values.update of more rows than the grid has gets", "", (*prober).writeBeyond},
}

func probe(ctx context.Context, cmd *cli.Command) error {
	ctx, cancel := context.WithTimeout(ctx, cmd.Duration("timeout"))
	defer cancel()
	service, err := connect(ctx, cmd)
	if err != nil {
		return err
	}
	id := cmd.String("spreadsheet")
	if id == "" {
		made, err := service.Spreadsheets.Create(&sheetsv4.Spreadsheet{
			Properties: &sheetsv4.SpreadsheetProperties{Title: "sheetsq probe: delete me"},
		}).Context(ctx).Do()
		if err != nil {
			return fmt.Errorf("cannot create a spreadsheet (service accounts cannot: share one and set -spreadsheet): %w", err)
		}
		id = made.SpreadsheetId
		defer fmt.Fprintf(cmd.Root().ErrWriter, "You can delete %s now.\n", made.SpreadsheetUrl)
	}
	p, err := newProber(ctx, service, id)
	if err != nil {
		return err
	}
	return p.withScratch(ctx, func() error { return p.report(ctx, cmd) })
}

// report asks all questions and prints the answers.
func (p *prober) report(ctx context.Context, cmd *cli.Command) error {
	out := cmd.Root().Writer
	version := "unknown"
	if info, ok := debug.ReadBuildInfo(); ok {
		version = info.Main.Version
	}
	fmt.Fprintf(out, "Google Sheets API, asked on %s by sheetsq %s\n\n| question | answer | needed |\n| --- | --- | --- |\n", time.Now().UTC().Format(time.DateOnly), version)
	wrong := 0
	all := questions
	if cmd.Bool("throttle") {
		all = append(all[:len(all):len(all)], question{"A write that is throttled is", "", once((*prober).throttled)})
	}
	for _, q := range all {
		answer := p.ask(ctx, q)
		if err := ctx.Err(); err != nil {
			return err
		}
		if q.need != "" && !strings.HasPrefix(answer, q.need) {
			wrong++
		}
		fmt.Fprintf(out, "| %s | %s | %s |\n", q.ask, answer, q.need)
	}
	if wrong > 0 {
		return fmt.Errorf("%d answers are not what the queue needs: please open an issue with this report", wrong)
	}
	return nil
}

// ask tries three times, because a call may fail for other reasons, and returns the answer that came
// most often.
func (p *prober) ask(ctx context.Context, q question) string {
	times, best := map[string]int{}, ""
	for n := range 3 {
		answer := q.try(p, ctx, n)
		if answer == "" {
			continue
		}
		if times[answer]++; times[answer] > times[best] {
			best = answer
		}
	}
	if best == "" {
		return "no answer"
	}
	return best
}

// once is for a question that makes enough calls in one try.
func once(try func(*prober, context.Context) string) func(*prober, context.Context, int) string {
	return func(p *prober, ctx context.Context, n int) string {
		if n > 0 {
			return ""
		}
		return try(p, ctx)
	}
}

// batch applies requests, and returns the first cell of a range as they left it.
func (p *prober) batch(ctx context.Context, see string, requests ...*sheetsv4.Request) (*sheetsv4.ExtendedValue, error) {
	got, err := p.service.Spreadsheets.BatchUpdate(p.id, &sheetsv4.BatchUpdateSpreadsheetRequest{
		Requests: requests, IncludeSpreadsheetInResponse: true, ResponseIncludeGridData: true, ResponseRanges: []string{see},
	}).Context(ctx).Do()
	if err != nil {
		return nil, err
	}
	for _, sheet := range got.UpdatedSpreadsheet.Sheets {
		for _, data := range sheet.Data {
			if len(data.RowData) > 0 && len(data.RowData[0].Values) > 0 {
				return data.RowData[0].Values[0].UserEnteredValue, nil
			}
		}
	}
	return nil, nil
}

func text(sheet scratch, row int, s string) *sheetsv4.Request {
	return &sheetsv4.Request{UpdateCells: &sheetsv4.UpdateCellsRequest{
		Start: &sheetsv4.GridCoordinate{SheetId: int64(sheet), RowIndex: int64(row - 1)}, Fields: "userEnteredValue",
		Rows: []*sheetsv4.RowData{{Values: []*sheetsv4.CellData{{UserEnteredValue: &sheetsv4.ExtendedValue{StringValue: &s}}}}},
	}}
}

// mark creates metadata on a scratch sheet, so that it is deleted with the sheet.
func (p *prober) mark(n int) *sheetsv4.Request {
	return &sheetsv4.Request{CreateDeveloperMetadata: &sheetsv4.CreateDeveloperMetadataRequest{DeveloperMetadata: &sheetsv4.DeveloperMetadata{
		MetadataId: int64(p.a) + int64(n), MetadataKey: "probe", MetadataValue: "x", Visibility: "DOCUMENT",
		Location: &sheetsv4.DeveloperMetadataLocation{SheetId: int64(p.a)},
	}}}
}

// replyTo is what the service replied to a call, "" if nothing arrived.
func replyTo(err error) string {
	if err == nil {
		return "200"
	}
	if refused, ok := errors.AsType[*googleapi.Error](err); ok {
		return fmt.Sprintf("%d, %q", refused.Code, refused.Message)
	}
	return ""
}

func (p *prober) usedID(ctx context.Context, n int) string {
	if _, err := p.batch(ctx, p.a.at("A1"), p.mark(1000+n)); err != nil {
		return ""
	}
	_, err := p.batch(ctx, p.a.at("A1"), p.mark(1000+n))
	switch status := replyTo(err); {
	case err == nil:
		return "accepted"
	case strings.HasPrefix(status, "4"):
		return "refused: " + status
	}
	return ""
}

func (p *prober) race(ctx context.Context) string {
	var writers errgroup.Group
	for i := range 10 {
		writers.Go(func() error {
			_, _ = p.batch(ctx, p.a.at("A1"), p.mark(2000), text(p.a, 100+i, "applied")) // The rows say what was applied.
			return nil
		})
	}
	_ = writers.Wait()
	for range 5 { // The response to a write is never stale.
		view, err := grid.NewClient(p.service, p.id).Batch(ctx, []*sheetsv4.Request{text(p.a, 1, "x")}, p.a.at("A100:A109"))
		if err != nil {
			continue
		}
		rows := 0
		for i := range 10 {
			if p.a.cell(view, 100+i) != nil {
				rows++
			}
		}
		if rows == 1 {
			return "one is applied"
		}
		return fmt.Sprintf("%d are applied", rows)
	}
	return ""
}

func (p *prober) moments(ctx context.Context) string {
	var done atomic.Bool
	var writer errgroup.Group
	writer.Go(func() error {
		defer done.Store(true)
		for i := range 5 {
			_, _ = p.batch(ctx, p.a.at("A1"), text(p.a, 200, fmt.Sprint(i)), text(p.b, 200, fmt.Sprint(i))) // Some may fail.
		}
		return nil
	})
	mixed := 0
	for reads := 0; reads < 20 && !done.Load(); reads++ {
		view, err := grid.NewClient(p.service, p.id).Read(ctx, p.a.at("A200"), p.b.at("A200"))
		if err == nil && p.a.cell(view, 200) != p.b.cell(view, 200) {
			mixed++
		}
	}
	_ = writer.Wait()
	if mixed > 0 {
		return fmt.Sprintf("different moments, %d times", mixed)
	}
	return "one moment"
}

func (p *prober) badWrite(ctx context.Context, _ int) string {
	_, err := p.batch(ctx, p.a.at("A1"), text(p.absent, 1, "x"))
	return replyTo(err)
}

func (p *prober) length(ctx context.Context, _ int) string {
	switch _, err := p.batch(ctx, p.a.at("A1"), text(p.a, 1, strings.Repeat("😀", 30_000))); {
	case err == nil:
		return "code points"
	case replyTo(err) != "":
		return "UTF-16 units"
	}
	return ""
}

func (p *prober) nul(ctx context.Context, _ int) string {
	switch got, err := p.batch(ctx, p.a.at("A2"), text(p.a, 2, "a\x00b")); {
	case err != nil && replyTo(err) != "":
		return "refused"
	case err != nil:
		return ""
	case got != nil && got.StringValue != nil && *got.StringValue == "a\x00b":
		return "kept"
	}
	return "changed"
}

func (p *prober) empty(ctx context.Context, _ int) string {
	switch got, err := p.batch(ctx, p.a.at("A3"), text(p.a, 3, "")); {
	case err != nil:
		return ""
	case got == nil:
		return "a blank cell"
	}
	return "an empty text"
}

func (p *prober) stale(ctx context.Context) string {
	stale, reads := 0, 0
	for i := range 5 {
		want := fmt.Sprint("n", i)
		if _, err := p.batch(ctx, p.a.at("A4"), text(p.a, 4, want)); err != nil {
			continue
		}
		got, err := p.service.Spreadsheets.Values.Get(p.id, p.a.at("A4")).Context(ctx).Do()
		if err != nil {
			continue
		}
		if reads++; len(got.Values) == 0 || got.Values[0][0] != want {
			stale++
		}
	}
	return fmt.Sprintf("stale in %d of %d cases", stale, reads)
}

func (p *prober) readBeyond(ctx context.Context, _ int) string {
	_, err := p.service.Spreadsheets.Values.Get(p.id, p.a.at("A5000")).Context(ctx).Do()
	return replyTo(err)
}

func (p *prober) writeBeyond(ctx context.Context, _ int) string {
	_, err := p.service.Spreadsheets.Values.Update(p.id, p.b.at("A1000"), &sheetsv4.ValueRange{Values: [][]any{{"x"}, {"y"}}}).
		ValueInputOption("RAW").Context(ctx).Do()
	return replyTo(err)
}

func (p *prober) throttled(ctx context.Context) string {
	for i := range 100 {
		_, err := p.batch(ctx, p.a.at("A1"), text(p.b, 300+i, "applied"))
		if refused, ok := errors.AsType[*googleapi.Error](err); !ok || refused.Code != http.StatusTooManyRequests {
			continue
		}
		if err := schedule.Sleep(ctx, 5*time.Second); err != nil { // Until reads are not stale.
			return ""
		}
		at := p.b.at(fmt.Sprint("A", 300+i))
		if view, err := grid.NewClient(p.service, p.id).Read(ctx, at); err == nil && p.b.cell(view, 300+i) != nil {
			return "applied nevertheless"
		}
		return "not applied"
	}
	return "nowhere to be seen: 100 writes went through"
}
