package main

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/peer"
	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

const outageText = `20 healthy keys (5 ms per read or commit, 25 ms between entries) share 64 slots with failing keys that each get one entry per second.
Failures are retried five times, with exponential backoff from 50 ms.
`

// trouble is one workload of the section outage.
type trouble struct {
	name       string
	failing    int
	view       bool // The view is down, and commits succeed.
	maxPausing int
}

var troubles = []trouble{
	{name: "none"},
	{name: "commits of 64 keys fail", failing: 64},
	{name: "commits of 256 keys fail", failing: 256},
	{name: "commits of 1,000 keys fail", failing: 1000},
	{name: "the view of 1,000 keys is down", failing: 1000, view: true},
	{name: "commits of 3,000 keys fail, 64 may pause", failing: 3000, maxPausing: 64},
}

func outage(r *results, s scale) error {
	r.Text(outageText)
	s.window.Measure *= 4 // The callers pause most of the time, so that there are few entries.
	got, err := load.Turns(s.rounds, len(troubles), func(i int) ([]load.Sample, error) { return troubles[i].run(s) })
	if err != nil {
		return err
	}
	var rows [][]string
	healthy := load.OfGroup(got, 0)
	for i, t := range troubles {
		ratio := load.Ratio(healthy[i], healthy[0], perSecond)
		r.figures[t.name+": healthy entries/s to none"] = ratio
		rows = append(rows, slices.Concat([]string{t.name}, rate(healthy[i]), []string{report.Times(ratio)}))
	}
	r.Table("", slices.Concat([]string{"healthy keys beside"}, rates, []string{"to none"}), rows)
	return nil
}

var errDown = errors.New("down")

// run returns what healthy keys got, and what the others did.
func (t trouble) run(s scale) ([]load.Sample, error) {
	const failing = "failing "
	fails := func(key string) bool { return strings.HasPrefix(key, failing) }
	healthy := func(ctx context.Context, key string) error {
		if fails(key) {
			return nil
		}
		return schedule.Sleep(ctx, 5*time.Millisecond)
	}
	write := projected.WholeRecord(
		fold.New[error](identOf,
			func(_ struct{}, ctx context.Context, key string) (tally, error) { return 0, healthy(ctx, key) },
			count,
			func(_ struct{}, ctx context.Context, key string, _, next tally) (tally, error) {
				if fails(key) && !t.view {
					return 0, errDown
				}
				return next, healthy(ctx, key)
			},
			schedule.Exponential(50*time.Millisecond).Jittered().And(schedule.Recurs(5))),
		func(written tally) bool { return written > 0 },
		func(_ struct{}, _ context.Context, key string, _ tally) error {
			if fails(key) && t.view {
				return errDown
			}
			return nil
		})
	var calls load.Meter // Of healthy keys.
	call := write.Provide(struct{}{}).Call
	noted := metered(&calls, call)
	lanes := ferry.PerKey(ferry.Config{MaxPausing: t.maxPausing}, func(e peer.Entry) string { return e.Key },
		func(ctx context.Context, key string, batch []peer.Entry) ([]projected.Outcome[error, peer.Entry], error) {
			if fails(key) {
				return call(ctx, key, batch)
			}
			return noted(ctx, key, batch)
		})
	submit := func(ctx context.Context, input peer.Entry) (peer.Entry, error) {
		out, err := lanes.Submit(ctx, input)
		if fails(input.Key) {
			return input.Answer(), nil // As expected.
		}
		return out.Result, err
	}
	groups := []load.Group{{Callers: 20, Key: load.One(load.Keys(20)), Think: 25 * time.Millisecond}}
	if t.failing > 0 {
		keys := load.Keys(t.failing)
		for i := range keys {
			keys[i] = failing + keys[i]
		}
		groups = append(groups, load.Group{Callers: t.failing, Key: load.One(keys), Think: time.Second})
	}
	got, err := load.Run(&calls, submit, s.window, groups...)
	return got, errors.Join(err, lanes.Close(context.Background()))
}

// metered returns call with a count of its batches.
func metered[O any](m *load.Meter, call func(context.Context, string, []peer.Entry) ([]O, error)) func(context.Context, string, []peer.Entry) ([]O, error) {
	return func(ctx context.Context, key string, batch []peer.Entry) ([]O, error) {
		begun := time.Now()
		outs, err := call(ctx, key, batch)
		m.Note(len(batch), time.Since(begun))
		return outs, err
	}
}
