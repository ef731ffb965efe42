package main

import (
	"context"
	"testing"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/fullsize"
)

func TestAtFullSize(t *testing.T) {
	fullsize.WantSource(t, "main.go", "ferry.PerKey(ferry.Config{Values: ferry.NoValues}, ")

	fullsize.AloneAndShared(t, func(t *testing.T, run *fullsize.Run) {
		s := newStore(t)
		start := func() fullsize.Submit[int] {
			config := ferry.Config{Observer: run.Observer()}
			config.Values = ferry.NoValues
			lanes := ferry.PerKey(config, func(b booking) string { return b.show }, fullsize.Remote(run, write).Provide(s).Call)
			run.CloseAtEnd(lanes.Close)

			return func(ctx context.Context, in fullsize.Input) (int, error) {
				outcome, err := lanes.Submit(ctx, booking{fullsize.Key, in.ID})
				return outcome.Result, err
			}
		}

		history := fullsize.Play(run, fullsize.Design[int]{Start: start, Answer: func(line fullsize.Line) int { return line.Number + 1 }})

		assert.Equal(t, s.records[fullsize.Key].pending, false)
		assert.EqualSlices(t, s.records[fullsize.Key].guests, history.IDs())
		assert.EqualSlices(t, s.view[fullsize.Key], history.IDs())
	})
}
