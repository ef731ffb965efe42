package quota

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/store/lanedefaults"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

type input struct{ key, id string }

func keyOf(in input) string { return in.key }

func idOf(in input) string { return in.id }

// process is one instance of a contender.
type process struct {
	// submit returns no error if the input is accepted. hasRow says that its row is written too.
	submit func(ctx context.Context, in input) (hasRow bool, err error)
	close  func() error
}

// contender is a way to count inputs in the record of their key, and perhaps to write a row for each.
type contender struct {
	name     string
	start    func(c *client, lanes ferry.Config) process
	hasLanes bool
}

var contenders = []contender{
	{name: "loop", start: plainWrite{}.perRequest},
	{name: "batcher", start: plainWrite{}.batched, hasLanes: true},
	{name: "fold", start: startFold, hasLanes: true},
	{name: "loop+rows", start: plainWrite{withRows: true}.perRequest},
	{name: "batcher+rows", start: plainWrite{withRows: true}.batched, hasLanes: true},
	{name: "Rows", start: startRows, hasLanes: true},
	{name: "outbox", start: startOutbox, hasLanes: true},
}

// recommended is the schedule that the manual gives, and the default of an outbox.
var recommended = schedule.Exponential(10 * time.Millisecond).Capped(200 * time.Millisecond).Jittered().And(schedule.Recurs(10))

// plainWrite is the work of the baselines. They find no duplicates, and never repair a row that has failed.
type plainWrite struct{ withRows bool }

// call reads and commits until it has no conflict, and then inserts the rows. It reports which rows it has written.
func (w plainWrite) call(c *client, ctx context.Context, key string, inputs []input) ([]bool, error) {
	committed, err := schedule.Retry(ctx, recommended.While(failure.IsConflict), func(ctx context.Context) (record, error) {
		read, err := c.read(ctx, key)
		if err != nil {
			return record{}, err
		}
		return c.commit(ctx, key, read, record{Count: read.Count + len(inputs)})
	})

	hasRow := make([]bool, len(inputs))
	if err != nil || !w.withRows {
		return hasRow, err
	}

	var entries []entry
	for i, in := range inputs {
		entries = append(entries, entry{ID: in.id, Row: row{committed.Count - len(inputs) + i}})
	}
	for i, err := range c.Insert(ctx, key, entries) {
		hasRow[i] = err == nil
	}
	return hasRow, nil
}

// perRequest has no lanes, so each caller retries by itself.
func (w plainWrite) perRequest(c *client, _ ferry.Config) process {
	return process{
		submit: func(ctx context.Context, in input) (bool, error) {
			hasRow, err := w.call(c, ctx, in.key, []input{in})
			return hasRow[0], err
		},
		close: func() error { return nil },
	}
}

func (w plainWrite) batched(c *client, config ferry.Config) process {
	lanes := ferry.PerKey(lanedefaults.ForAnyStore(config), keyOf, func(ctx context.Context, key string, inputs []input) ([]bool, error) {
		return w.call(c, ctx, key, inputs)
	})
	return process{lanes.Submit, func() error { return lanes.Close(context.Background()) }}
}

func startFold(c *client, config ferry.Config) process {
	write := fold.New[error](idOf, (*client).read, record.withRecent, (*client).commit, recommended)
	lanes := ferry.PerKey(lanedefaults.ForAnyStore(config), keyOf, write.Provide(c).Call)

	return process{
		submit: func(ctx context.Context, in input) (bool, error) {
			_, err := lanes.Submit(ctx, in)
			return false, err
		},
		close: func() error { return lanes.Close(context.Background()) },
	}
}

func startRows(c *client, config ferry.Config) process {
	commit := fold.New[error](idOf, (*client).read, record.withWaiting, (*client).commit, recommended).For((*client).readFor)
	view := projected.Rows(record.entries, (*client).missing, (*client).Insert, (*client).clear)
	write := projected.New(commit, record.pending, view)

	lanes := ferry.PerKey(lanedefaults.ForAnyStore(config), keyOf, write.Provide(c).Call)
	return withSweeper(lanes, projected.NewSweeper(write, c, (*client).PendingKeys))
}

func startOutbox(c *client, config ferry.Config) process {
	return openOutbox(c, outbox.Options{Lanes: config})
}

func startAtomic(c *client, config ferry.Config) process {
	return openOutbox(outbox.Atomic(c, c.swapWithRows), outbox.Options{Lanes: config})
}

func openOutbox(table outbox.Table[row], options outbox.Options) process {
	step := func(count int, _ input) (int, row, error) { return count + 1, row{count}, nil }
	write := outbox.New(idOf, step, outbox.Config{})

	// Some loads fail calls on purpose, and the tally counts those.
	options.Logger = slog.New(slog.DiscardHandler)
	counters, err := outbox.Open(write, table, keyOf, options)
	if err != nil {
		panic(err) // Only a wrong argument fails it.
	}
	return process{reportingRows(counters.Submit), func() error { return counters.Close(context.Background()) }}
}

// reportingRows adapts the Submit of a pipeline with rows to a [process].
func reportingRows[O any](submit func(context.Context, input) (projected.Outcome[error, O], error)) func(context.Context, input) (bool, error) {
	return func(ctx context.Context, in input) (bool, error) {
		outcome, err := submit(ctx, in)
		return outcome.Status == projected.Projected, err
	}
}

// withSweeper returns the process of lanes, in which sweeper runs.
func withSweeper[O any](
	lanes *ferry.Ferry[string, input, projected.Outcome[error, O]], sweeper *projected.Sweeper[string, string],
) process {
	ctx, stop := context.WithCancel(context.Background())
	var sweeping sync.WaitGroup
	sweeping.Go(func() { sweeper.Run(ctx) })

	return process{
		submit: reportingRows(lanes.Submit),
		close: func() error {
			err := lanes.Close(context.Background())
			stop()
			sweeping.Wait()
			return err
		},
	}
}

func contenderNamed(name string) (contender, error) {
	i := slices.IndexFunc(contenders, func(c contender) bool { return c.name == name })
	if i < 0 {
		return contender{}, errors.New("no contender is named " + name)
	}
	return contenders[i], nil
}
