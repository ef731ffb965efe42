package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets/internal/ecma"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
	"github.com/goferry/goferry/schedule"
)

// question is something that the documentation of the service does not say, or does not guarantee.
type question struct {
	ask  string
	need string // What package sheets relies on, "" for nothing.
	// try returns an error if it proves nothing. It may be repeated, and uses new IDs each time.
	try func(p *prober, ctx context.Context) (answer string, err error)
}

const yes, no = "yes", "no"

var questions = []question{
	{"Is a metadata ID in use refused, and the rest of its batch with it?", yes, (*prober).usedID},
	{"Is a sheet ID in use refused?", yes, (*prober).usedSheetID},
	{fmt.Sprintf("In %d races for a metadata ID, was only one batch applied each time?", races), yes, (*prober).race},
	{"Does a read show two sheets at one moment?", yes, (*prober).moments},
	{"Does the response to a batch show its edits, applied in order and unchanged?", yes, (*prober).values},
	{"Can the response to a batch show rows that the batch has added to the grid?", yes, (*prober).grownGrid},
	{"Is a range that ends below the grid cut off at its last row?", yes, (*prober).clipped},
	{"Does the height of a grid change by exactly the rows inserted and deleted?", yes, (*prober).height},
	{"Can the response to a batch show 2,600 ranges?", yes, (*prober).manyRanges},
	{"Does renaming a sheet to its own title return current data?", yes, (*prober).rename},
	{"Does a sheet take 1,000 metadata entries, which can be found and go with it?", yes, (*prober).metadata},
	{"Are rows that a filter hides written and deleted like others?", yes, (*prober).filtered},
	{"Do inserted rows inherit the date format of their column?", yes, (*prober).dates},
	{"How many editors does a protection without a list have?", "", (*prober).openProtection},
}

// answer is yes or no, unless there is an error.
func answer(holds bool, err error) (string, error) {
	if holds {
		return yes, err
	}
	return no, err
}

// send waits for the quota and sends requests once. The view shows the scratch sheet a.
func (p *prober) send(ctx context.Context, requests ...*sheetsv4.Request) (*grid.View, error) {
	if err := schedule.Sleep(ctx, p.client.Backlog()); err != nil {
		return nil, err
	}
	return p.client.Batch(ctx, requests, p.a.column())
}

// look returns the scratch sheet a in the way of a linearizable read.
func (p *prober) look(ctx context.Context) (*grid.View, error) {
	return p.client.Repeat(ctx, []*sheetsv4.Request{grid.Rename(int64(p.a), p.a.title())}, p.a.column())
}

// refused reports whether a batch was refused. Its error is that of a batch that got no clear answer.
func refused(_ *grid.View, err error) (bool, error) {
	if grid.Rejected(err) {
		return true, nil
	}
	return false, err
}

func (p *prober) usedID(ctx context.Context) (string, error) {
	id := p.nextID()
	if _, err := p.send(ctx, p.a.mark(id)); err != nil {
		return "", err
	}
	if ok, err := refused(p.send(ctx, p.a.write(1, float64(id)), p.a.mark(id))); !ok {
		return no, err
	}
	view, err := p.look(ctx)
	return answer(p.a.cell(view, 1) != float64(id), err)
}

func (p *prober) usedSheetID(ctx context.Context) (string, error) {
	again := grid.AddTab(int64(p.c), p.c.title()+" again", 1, 1, true)
	_, err := p.client.Repeat(ctx, []*sheetsv4.Request{p.c.add(), again, grid.DeleteTab(int64(p.c))})
	if f, ok := errors.AsType[*grid.Failure](err); ok && f.Status == http.StatusInternalServerError { // Three times in a row.
		return yes, nil
	}
	return answer(refused(nil, err))
}

const races, racers = 20, 3

// race counts a round only if two of its batches got a clear answer. The cells say what was applied.
func (p *prober) race(ctx context.Context) (string, error) {
	for round, counted := 0, 0; counted < races; round++ {
		if err := schedule.Sleep(ctx, p.client.Backlog()); err != nil || round == 2*races {
			return "", cmp.Or(err, fmt.Errorf("only %d of %d races got two answers", counted, round))
		}
		id := p.nextID()
		var answered atomic.Int32
		var all errgroup.Group
		for i := range racers {
			all.Go(func() error {
				if _, err := refused(p.client.Batch(ctx, []*sheetsv4.Request{p.a.mark(id), p.a.write(1+i, float64(id))})); err == nil {
					answered.Add(1)
				}
				return nil
			})
		}
		_ = all.Wait() // None fails.
		view, err := p.look(ctx)
		applied := slices.DeleteFunc(p.a.cells(view, racers), func(cell any) bool { return cell != float64(id) })
		if len(applied) > 1 {
			return no, nil
		}
		if err == nil && len(applied) == 1 && answered.Load() > 1 {
			counted++
		}
	}
	return yes, nil
}

// moments reads two sheets during each of ten writes to both.
func (p *prober) moments(ctx context.Context) (string, error) {
	seen := map[any]bool{}
	for range 10 {
		var writer errgroup.Group
		value := float64(p.nextID())
		_ = schedule.Sleep(ctx, p.client.Backlog()) // If it fails, so does the read.
		writer.Go(func() error {
			_, err := p.client.Batch(ctx, []*sheetsv4.Request{p.a.write(20, value), p.b.write(20, value)})
			return err
		})
		view, err := p.client.Read(ctx, p.a.column(), p.b.column())
		if _ = writer.Wait(); err != nil || p.a.cell(view, 20) != p.b.cell(view, 20) { // Some writes may fail.
			return no, err
		}
		seen[p.a.cell(view, 20)] = true
	}
	if len(seen) < 3 {
		return "", errors.New("the reads saw too few of the writes")
	}
	return yes, nil
}

// values moves rows up as a commit moves the fence row.
func (p *prober) values(ctx context.Context) (string, error) {
	want := []any{"=1+1", "'007", " two\r\nlines ", "日本😀", "TRUE", float64(ecma.MaxSafeInteger), 0.1, false}
	view, err := p.send(ctx, p.a.write(2, want...), grid.DeleteRows(int64(p.a), 1, 1), grid.AddRows(int64(p.a), 1))
	return answer(slices.Equal(p.a.cells(view, len(want)), want), err)
}

// grownGrid appends rows as a large commit does, and asks for the last of them. That range begins below the
// grid as it is before the batch.
func (p *prober) grownGrid(ctx context.Context) (string, error) {
	const added = 100
	before, err := p.look(ctx)
	if err != nil || before.Tabs[p.a.title()] == nil {
		return "", cmp.Or(err, errors.New("the response lacks the scratch sheet"))
	}
	if err := schedule.Sleep(ctx, p.client.Backlog()); err != nil {
		return "", err
	}

	rows := before.Tabs[p.a.title()].Rows
	last, value := rows+added, float64(p.nextID())
	requests := append(grid.Room(int64(p.a), rows+1, added, rows), p.a.write(last, value))
	view, err := p.client.Batch(ctx, requests, grid.ColumnRange(p.a.title(), 0, last, last))
	if grid.Rejected(err) {
		return no, nil
	}
	return answer(p.a.cell(view, last) == value, err)
}

func (p *prober) rename(ctx context.Context) (string, error) {
	for range 5 {
		value := float64(p.nextID())
		if _, err := p.client.Repeat(ctx, []*sheetsv4.Request{p.a.write(1, value)}); err != nil {
			return "", err
		}
		view, err := p.look(ctx)
		if rejected, err := refused(view, err); rejected || p.a.cell(view, 1) != value {
			return no, err
		}
	}
	return yes, nil
}

// staleFor is how long the probe waits before a read that must be current.
const staleFor = 5 * time.Second

func (p *prober) metadata(ctx context.Context) (string, error) {
	const entries = 1000
	first, fill := p.last+1, []*sheetsv4.Request{p.c.add()}
	for range entries {
		fill = append(fill, p.c.mark(p.nextID()))
	}
	finds := func(want int) error {
		_ = schedule.Sleep(ctx, staleFor) // If it fails, so do the reads.
		_, found, err := p.client.Mark(ctx, first)
		marks, unlisted := p.client.Marks(ctx)
		marks = slices.DeleteFunc(marks, func(m grid.Mark) bool { return m.SheetID != int64(p.c) })
		if err = cmp.Or(err, unlisted); err == nil && (found != (want > 0) || len(marks) != want) { // The reads may be stale.
			err = fmt.Errorf("after %v, a search shows %d of %d entries, and a lookup: %v", staleFor, len(marks), want, found)
		}
		return err
	}
	rejected, err := refused(p.send(ctx, fill...))
	if err == nil && !rejected {
		err = finds(entries)
	}
	return answer(!rejected, cmp.Or(p.remove(ctx, p.c), err, finds(0)))
}

// filtered hides two rows, overwrites one and deletes the other.
func (p *prober) filtered(ctx context.Context) (string, error) {
	filter := &sheetsv4.Request{SetBasicFilter: &sheetsv4.SetBasicFilterRequest{Filter: &sheetsv4.BasicFilter{
		Range:    &sheetsv4.GridRange{SheetId: int64(p.a), EndRowIndex: 4},
		Criteria: map[string]sheetsv4.FilterCriteria{"0": {HiddenValues: []string{"hidden"}}},
	}}}
	if _, err := p.send(ctx, p.a.write(1, "header", "hidden", "hidden", "shown", nil), filter); err != nil {
		return "", err
	}
	view, err := p.send(ctx, p.a.write(3, "new"), grid.DeleteRows(int64(p.a), 2, 2))
	return answer(slices.Equal(p.a.cells(view, 4), []any{"header", "new", "shown", nil}), err)
}

// openProtection counts the editors that the service fills in. The report is public, so it has no
// addresses.
func (p *prober) openProtection(ctx context.Context) (string, error) {
	_, _ = p.send(ctx, grid.Protection{}.Apply(&grid.Tab{ID: int64(p.b)})...) // The read shows whether it failed.
	_ = schedule.Sleep(ctx, staleFor)
	view, err := p.client.Tabs(ctx)
	if err != nil || view.Tabs[p.b.title()] == nil || len(view.Tabs[p.b.title()].Guard.Editors) == 0 {
		return "", cmp.Or(err, errors.New("the service lists none"))
	}
	guard := view.Tabs[p.b.title()].Guard
	return fmt.Sprintf("%d users and %d groups; if that is all editors of the file, it stops nobody", len(guard.Editors), len(guard.Groups)), nil
}

func (p *prober) throttled(ctx context.Context) (string, error) {
	client := grid.NewClient(p.service, p.client.ID()) // Without pacing.
	for range 100 {
		value := float64(p.nextID())
		_, err := client.Batch(ctx, []*sheetsv4.Request{p.a.write(1, value)})
		if f, ok := errors.AsType[*grid.Failure](err); ok && f.Kind == grid.Throttled {
			view, err := p.look(ctx)
			return answer(p.a.cell(view, 1) == value, err)
		}
	}
	return "", errors.New("100 writes went through")
}
