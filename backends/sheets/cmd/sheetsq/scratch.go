package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets/internal/grid"
	"github.com/goferry/goferry/schedule"
)

// scratch is a sheet that the probe adds and removes. The value is its id.
type scratch int64

func (s scratch) title() string { return fmt.Sprintf("sheetsq probe %d", s) }

func (s scratch) at(cells string) string { return grid.Quote(s.title()) + "!" + cells }

// cell returns the first cell of a row, nil if the view does not show it.
func (s scratch) cell(view *grid.View, row int) any {
	if tab := view.Tabs[s.title()]; tab != nil {
		return tab.At(row, 0)
	}
	return nil
}

// prober asks questions on two scratch sheets, and touches nothing else.
type prober struct {
	service *sheetsv4.Service
	id      string
	a, b    scratch
	absent  scratch // no sheet has this id
}

// newProber picks unused sheet ids. They and the metadata ids derived from them lie below those of
// the queue.
func newProber(ctx context.Context, service *sheetsv4.Service, id string) (*prober, error) {
	view, err := grid.NewClient(service, id).Tabs(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot open the spreadsheet: %w", err)
	}
	taken := map[scratch]bool{}
	for _, tab := range view.Tabs {
		taken[scratch(tab.ID)] = true
	}
	for {
		if a := 100_000_000 + rand.N[scratch](500_000_000); !taken[a] && !taken[a+1] && !taken[a+2] {
			return &prober{service, id, a, a + 1, a + 2}, nil
		}
	}
}

// withScratch calls do while the scratch sheets exist. It also removes them after ctx has ended.
func (p *prober) withScratch(ctx context.Context, do func() error) error {
	err := p.ensure(ctx, true, grid.AddTab(int64(p.a), p.a.title(), 1000, 1, true), grid.AddTab(int64(p.b), p.b.title(), 1000, 1, true))
	if err != nil {
		err = fmt.Errorf("cannot add the scratch sheets: %w", err)
	} else {
		err = do()
	}
	if left := p.ensure(context.WithoutCancel(ctx), false, grid.DeleteTab(int64(p.a)), grid.DeleteTab(int64(p.b))); left != nil {
		return errors.Join(err, fmt.Errorf("delete the hidden sheets %q and %q if they exist: %w", p.a.title(), p.b.title(), left))
	}
	return err
}

// ensure sends requests until the scratch sheets exist, or do not. It outlasts a minute without quota.
func (p *prober) ensure(ctx context.Context, exist bool, requests ...*sheetsv4.Request) error {
	ctx, cancel := context.WithTimeout(ctx, 90*time.Second)
	defer cancel()
	client := grid.NewClient(p.service, p.id)
	retries := schedule.WhileFailure(grid.Backoff(), func(f *grid.Failure) bool { return f.Kind != grid.Denied })
	_, err := schedule.Retry(ctx, retries, func(ctx context.Context) (*grid.View, error) {
		view, err := client.Batch(ctx, requests)
		if err != nil { // Only the response may have been lost.
			if view, unread := client.Tabs(ctx); unread == nil && (view.Tabs[p.a.title()] != nil) == exist {
				return view, nil
			}
		}
		return view, err
	})
	return err
}
