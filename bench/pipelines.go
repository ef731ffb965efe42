package main

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// account is the record of the pipelines section. It has the identities of its last entries, in
// which the step finds replays.
type account struct {
	version, sum int
	last         [8]int
	behind       bool
}

func (a account) pending() bool { return a.behind }

type booking struct{ id, amount int }

func (b booking) ident() int { return b.id }

// book is the step. It is not inlined, in goferry and in the loop by hand, because the steps of
// real records are too large for that.
//
//go:noinline
func book(a account, input booking) (account, int, bool) {
	for _, id := range a.last {
		if id == input.id {
			return a, a.sum, false
		}
	}
	a.last[input.id%len(a.last)] = input.id
	a.sum += input.amount
	a.behind = true
	return a, a.sum, true
}

// noop is a store that does nothing. Its calls are not inlined, because those of a real store are
// not.
type noop struct{}

type refusal struct{}

func (*refusal) Error() string    { return "refused" }
func (*refusal) NotWritten() bool { return true }

//go:noinline
func (*noop) read(context.Context, string) (account, error) { return account{version: 1}, nil }

//go:noinline
func (*noop) write(_ context.Context, _ string, read, next account) (account, error) {
	next.version = read.version + 1
	return next, nil
}

//go:noinline
func (*noop) project(context.Context, string, account) error { return nil }

const retries = 5

var (
	foldWrite = fold.New[*refusal](booking.ident, (*noop).read, book, (*noop).write,
		schedule.Exponential(time.Millisecond).And(schedule.Recurs(retries)))
	projectedWrite = projected.WholeRecord(foldWrite, account.pending, (*noop).project)
)

// foldByHand is the loop that one would write instead of a fold.
func foldByHand(s *noop, ctx context.Context, key string, ins []booking) (account, []int, error) {
	outs := make([]int, len(ins))
	for pause, left := time.Millisecond, retries; ; pause, left = 2*pause, left-1 {
		record, err := foldOnce(s, ctx, key, ins, outs)
		if err == nil {
			return record, outs, nil
		}
		if _, typed := errors.AsType[*refusal](err); !typed || left == 0 || ctx.Err() != nil {
			return record, nil, fmt.Errorf("write %s: %w", key, err)
		}
		time.Sleep(pause)
	}
}

func foldOnce(s *noop, ctx context.Context, key string, ins []booking, outs []int) (account, error) {
	read, err := s.read(ctx, key)
	if err != nil {
		return read, err
	}
	next, changed := read, false
	for i, input := range ins {
		var ch bool
		next, outs[i], ch = book(next, input)
		changed = changed || ch
	}
	if !changed {
		return read, nil
	}
	return s.write(ctx, key, read, next)
}

// outcome is what the code by hand returns for an input.
type outcome struct {
	projected bool
	result    int
	err       error
}

// projectByHand commits, and then projects.
func projectByHand(s *noop, ctx context.Context, key string, ins []booking) ([]outcome, error) {
	record, outs, err := foldByHand(s, ctx, key, ins)
	if err != nil {
		return nil, err
	}
	if record.behind {
		err = s.project(ctx, key, record)
	}
	outcomes := make([]outcome, len(outs))
	for i, out := range outs {
		outcomes[i] = outcome{err == nil, out, err}
	}
	return outcomes, nil
}

// pair is a pipeline of goferry, and the code by hand that does the same.
type pair struct {
	name            string
	byHand, goferry func(context.Context, []booking) error
}

func pairs() []pair {
	s := &noop{}
	folded, whole := foldWrite.Provide(s), projectedWrite.Provide(s)
	return []pair{
		{"FoldWrite",
			func(ctx context.Context, ins []booking) error { _, _, err := foldByHand(s, ctx, "k", ins); return err },
			func(ctx context.Context, ins []booking) error { _, err := folded.Call(ctx, "k", ins); return err }},
		{"ProjectedWrite",
			func(ctx context.Context, ins []booking) error { _, err := projectByHand(s, ctx, "k", ins); return err },
			func(ctx context.Context, ins []booking) error { _, err := whole.Call(ctx, "k", ins); return err }},
	}
}

// operations returns p by hand and with goferry, each with a batch of n inputs.
func (p pair) operations(ctx context.Context, n int) []operation {
	ins := make([]booking, n)
	for i := range ins {
		ins[i] = booking{i + 1, 1}
	}
	return []operation{
		submit("by hand", func() error { return p.byHand(ctx, ins) }),
		submit("goferry", func() error { return p.goferry(ctx, ins) }),
	}
}

const pipelinesText = `CPU nanoseconds per batch on a no-op store, compared with an equivalent plain loop ("by hand"). The step deduplicates against the last
eight entries.
`

func pipelines(r *results, s scale) error {
	r.Text(pipelinesText)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	runtime.LockOSThread() // The CPU time is that of a thread.
	defer runtime.UnlockOSThread()
	var rows [][]string
	for _, p := range pairs() {
		var beyond []float64
		sizes := []int{1, 8, 128}
		for i, n := range sizes {
			got := timeAll(p.operations(ctx, n), s)
			hand, ours := load.Median(got[0], onThread), load.Median(got[1], onThread)
			beyond = append(beyond, ours-hand)
			rows = append(rows, []string{p.name, fmt.Sprint(n), report.Number(hand), report.Number(ours), report.Number(beyond[i]),
				report.Number(load.Median(got[0], allocsOf)), report.Number(load.Median(got[1], allocsOf))})
		}
		r.figures[p.name+": ns a call beyond the loop by hand"] = beyond[0]
		r.figures[p.name+": ns an input beyond the loop by hand"] = (beyond[2] - beyond[0]) / float64(sizes[2]-sizes[0])
	}
	r.Table("", []string{"", "batch", "by hand", "goferry", "beyond", "allocs by hand", "allocs"}, rows)
	return nil
}
