package records

import (
	"context"
	"iter"
	"slices"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
	"github.com/goferry/goferry/sim/internal/store"
)

// Rejected is the result of an input that step rejected. Other results are positions in the log.
const Rejected = -1

// Outcome is what a call returns for one input.
type Outcome = projected.Outcome[*backends.Error, int]

type (
	commit = fold.FoldWrite[*process, *backends.Error, string, Input, store.ID, store.Record, int]
	write  = projected.ProjectedWrite[*process, *backends.Error, string, Input, store.ID, store.Record, int]
)

// code is what a process runs: the library, provided with the process's handle on the world.
type code struct {
	call   func(context.Context, string, []Input) ([]Outcome, error)
	resume func(context.Context, string) (projected.Projection[store.ID], error)
}

func (s Scenario) code(p *process) code {
	commit := s.commit()
	if s.Layout == LogOnly {
		return code{call: outcomes(commit.Provide(p).Call)}
	}
	write := s.write(commit)
	provided := write.Provide(p)
	c := code{call: provided.Call, resume: provided.Resume}
	if s.Mistakes.AnswersEarly {
		write.Pending = func(store.Record) bool { return false }
		c.call = write.Provide(p).Call
	}
	return c
}

func (s Scenario) commit() commit {
	// Without delays: every operation is a point where others may go first, so a pause would add
	// nothing.
	retry := schedule.Recurs(s.Retries)
	return fold.New[*backends.Error](Input.id, (*process).Read, s.step, (*process).Commit, retry)
}

func (s Scenario) write(commit commit) write {
	if s.Layout == WholeRecord {
		return projected.WholeRecord(commit, s.Store.Marker.Pending, (*process).Project)
	}
	project := projected.Rows(entries, (*process).Missing, (*process).Put, (*process).Clear)
	if s.Mistakes.ClearsEarly {
		project = clearEarly(project)
	}
	return projected.New(commit, s.Store.Marker.Pending, project)
}

func (input Input) id() store.ID { return input.ID }

func (input Input) hasWhatItNeeds(log []store.ID) bool {
	for _, letter := range input.Needs {
		if !slices.Contains(log, store.ID(letter-'a')) {
			return false
		}
	}
	return input.Needs != ""
}

// step appends an input to the log and returns its position there.
func (s Scenario) step(r store.Record, input Input) (store.Record, int, bool) {
	at := slices.Index(r.Log, input.ID)
	switch {
	case at >= 0 && !s.Mistakes.AppliesReplays:
		return r, at, false
	case input.Reject && !input.hasWhatItNeeds(r.Log):
		return r, Rejected, false
	}
	at = len(r.Log)
	if !s.Mistakes.AppendsInPlace {
		r.Log = slices.Clip(r.Log)
	}
	r.Log = append(r.Log, input.ID)
	if s.Store.Marker == store.Flag {
		r.Marker = 1
	}
	return r, at, true
}

func entries(r store.Record) iter.Seq2[store.ID, store.ID] {
	return func(yield func(store.ID, store.ID) bool) {
		for _, id := range r.Log {
			if !yield(id, id) {
				return
			}
		}
	}
}

type project = func(*process, context.Context, string, store.Record) (projected.Projection[store.ID], error)

func clearEarly(project project) project {
	return func(p *process, ctx context.Context, key string, r store.Record) (projected.Projection[store.ID], error) {
		left, err := project(p, ctx, key, r)
		if err == nil && len(left) > 0 {
			err = p.Clear(ctx, key, r)
		}
		return left, err
	}
}

// outcomes makes the results of a FoldWrite look like the outcomes of a ProjectedWrite: committed,
// without a cause.
func outcomes(call func(context.Context, string, []Input) ([]int, error)) func(context.Context, string, []Input) ([]Outcome, error) {
	return func(ctx context.Context, key string, inputs []Input) ([]Outcome, error) {
		results, err := call(ctx, key, inputs)
		outs := make([]Outcome, len(results))
		for i, r := range results {
			outs[i] = Outcome{Status: projected.Committed, Result: r}
		}
		return outs, err
	}
}
