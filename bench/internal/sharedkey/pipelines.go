package sharedkey

import (
	"context"
	"log/slog"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/outbox"
)

// process is one instance of a contender.
type process struct {
	submit func(ctx context.Context, id string) (row int, err error)
	close  func() error
}

// pipeline is a way to number inputs, with goferry and by hand.
type pipeline struct {
	requests int // Those of one attempt.
	start    func(*client, settings) process
	byHand   attemptFunc
}

// The names of the pipelines.
const (
	aFold    = "fold"
	anOutbox = "outbox"
)

var pipelines = map[string]pipeline{
	aFold:    {requests: 2, start: startFold, byHand: commitAtOnce},
	anOutbox: {requests: 5, start: startOutbox, byHand: commitAndInsert},
}

func idOf(id string) string { return id }

func keyOf(string) string { return key }

func startFold(c *client, s settings) process {
	write := fold.New[error](idOf, (*client).read, record.with, (*client).write, s.retry).For((*client).readFor)
	lanes := ferry.PerKey(s.lanes, keyOf, write.Provide(c).Call)

	return process{lanes.Submit, func() error { return lanes.Close(context.Background()) }}
}

func startOutbox(c *client, s settings) process {
	step := func(count int, _ string) (next, row int, rejection error) { return count + 1, count, nil }
	config := s.limits
	config.Retry = s.retry
	write := outbox.New(idOf, step, config)

	// Some contenders fail calls, and the tally counts those.
	counter, err := outbox.Open(write, c, keyOf, outbox.Options{Lanes: s.lanes, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		panic(err) // Only a wrong argument fails it.
	}

	submit := func(ctx context.Context, id string) (int, error) {
		outcome, err := counter.Submit(ctx, id)
		return outcome.Result.Row, err
	}
	return process{submit, func() error { return counter.Close(context.Background()) }}
}
