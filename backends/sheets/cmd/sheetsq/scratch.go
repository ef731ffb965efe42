package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets/internal/grid"
	"github.com/goferry/goferry/schedule"
)

// scratch is a sheet that the probe adds and removes. The value is its id.
type scratch int64

func (s scratch) title() string { return fmt.Sprintf("sheetsq probe %d", s) }

func (s scratch) column() string { return grid.Quote(s.title()) + "!A:A" }

func (s scratch) add() *sheetsv4.Request { return grid.AddTab(int64(s), s.title(), 100, 1, true) }

// write sets cells from a row on downwards.
func (s scratch) write(row int, cells ...any) *sheetsv4.Request {
	return grid.Write(int64(s), row, 0, slices.Collect(slices.Chunk(cells, 1)))
}

// mark creates metadata of the size of a commit's.
func (s scratch) mark(id int64) *sheetsv4.Request {
	return grid.AddMark(id, int64(s), "p", "sheetsqprobe")
}

// cell returns the cell of a row, nil if the view is nil or does not show it.
func (s scratch) cell(view *grid.View, row int) any {
	if view == nil || view.Tabs[s.title()] == nil {
		return nil
	}
	return view.Tabs[s.title()].At(row, 0)
}

// cells returns the cells of the first n rows.
func (s scratch) cells(view *grid.View, n int) (cells []any) {
	for i := range n {
		cells = append(cells, s.cell(view, 1+i))
	}
	return cells
}

// prober asks questions on scratch sheets, and touches nothing else.
type prober struct {
	service *sheetsv4.Service
	client  *grid.Client
	a, b    scratch
	c       scratch // exists only during a question
	last    int64   // of nextID
}

// nextID returns a number that has not been used as a value or as a metadata ID.
func (p *prober) nextID() int64 {
	p.last++
	return p.last
}

// newProber picks unused sheet ids. They and the metadata ids derived from them lie below those of
// the queue.
func newProber(ctx context.Context, service *sheetsv4.Service, id string, quota int) (*prober, error) {
	client := grid.NewClient(service, id).Paced(quota)
	view, err := client.Tabs(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot open the spreadsheet: %w", err)
	}
	taken := map[scratch]bool{}
	for _, tab := range view.Tabs {
		taken[scratch(tab.ID)] = true
	}
	for {
		if a := 100_000_000 + rand.N[scratch](500_000_000); !taken[a] && !taken[a+1] && !taken[a+2] {
			return &prober{service, client, a, a + 1, a + 2, int64(a)}, nil
		}
	}
}

// withScratch calls do while the scratch sheets exist.
func (p *prober) withScratch(ctx context.Context, do func() error) error {
	_, err := p.client.Repeat(ctx, []*sheetsv4.Request{p.a.add(), p.b.add()})
	if err != nil {
		_, err = p.look(ctx) // Only the response may have been lost.
	}
	if err != nil {
		err = fmt.Errorf("cannot add the scratch sheets: %w", err)
	} else {
		err = do()
	}
	return errors.Join(err, p.remove(ctx, p.a), p.remove(ctx, p.b))
}

// remove deletes a scratch sheet if it exists, also after ctx has ended.
func (p *prober) remove(ctx context.Context, s scratch) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 90*time.Second) // It outlasts a minute without quota.
	defer cancel()
	if _, err := p.client.Repeat(ctx, []*sheetsv4.Request{grid.DeleteTab(int64(s))}); err != nil {
		_ = schedule.Sleep(ctx, staleFor) // If it fails, so does the read.
		if view, unread := p.client.Tabs(ctx); unread != nil || view.Tabs[s.title()] != nil {
			return fmt.Errorf("delete the hidden sheet %q if it exists: %w", s.title(), err)
		}
	}
	return nil
}
