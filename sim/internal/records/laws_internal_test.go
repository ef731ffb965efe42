package records

import (
	"context"
	"errors"
	"testing"

	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
	"github.com/goferry/goferry/sim/internal/explore"
	"github.com/goferry/goferry/sim/internal/store"
)

// TestStateLaws has for each law of states a write that breaks it.
func TestStateLaws(t *testing.T) {
	t.Parallel()
	const a, b = store.ID(0), store.ID(1)
	ids := func(ids ...store.ID) []store.ID { return ids }
	cell := func(marker int, log, view []store.ID) store.Cell {
		return store.Cell{Record: store.Record{Marker: marker, Log: log}, View: view}
	}
	tests := []struct {
		name          string
		layout        Layout
		before, after store.Cell
		want          string
	}{
		{"all is well", WholeRecord, cell(1, ids(a), nil), cell(0, ids(a), ids(a)), ""},
		{"rows in any order", Rows, cell(1, ids(a, b), ids(b)), cell(0, ids(a, b), ids(b, a)), ""},
		{"twice in the log", LogOnly, cell(1, ids(a), nil), cell(1, ids(a, a), nil), "once: k: an entry is twice in the log [a a]"},
		{"twice in the view", Rows, cell(1, ids(a), ids(a)), cell(1, ids(a), ids(a, a)), "once: k: an entry is twice in the view [a a]"},
		{"a log that shrinks", LogOnly, cell(1, ids(a, b), nil), cell(1, ids(a), nil), "grows: k: the log was [a b] and is [a]"},
		{"a view that shrinks", WholeRecord, cell(1, ids(a), ids(a)), cell(1, ids(a), nil), "grows: k: the view was [a] and is []"},
		{"a view out of order", WholeRecord, cell(1, ids(a, b), nil), cell(1, ids(a, b), ids(b)), "follows: k: the view is [b] and the log [a b]"},
		{"a row without an entry", Rows, cell(1, ids(a), nil), cell(1, ids(a), ids(b)), "follows: k: the view is [b] and the log [a]"},
		{"nothing pending and a view behind", WholeRecord, cell(1, ids(a), nil), cell(0, ids(a), nil), "honest marker: k: nothing is pending, the view is [] and the log [a]"},
	}
	for _, test := range tests {
		w := &world{s: Scenario{Layout: test.layout}}
		w.checkState("k", test.before, test.after)
		if got := w.violation.Brief(); got != test.want {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}

// TestCodeLaws has for each law of answers and of conduct code that breaks it, in place of the
// library.
func TestCodeLaws(t *testing.T) {
	t.Parallel()
	write := func(p *process) write {
		s := p.w.s
		return s.write(s.commit())
	}
	tests := []struct {
		name   string
		layout Layout
		limits Limits
		change func(p *process, c *code)
		want   string
	}{
		{"the library", Rows, Limits{Faults: 1, Kinds: EveryFault, Crashes: 1, Cancels: 1}, func(*process, *code) {}, ""},
		{"an answer with another position", WholeRecord, Limits{}, func(p *process, c *code) {
			c.call = afterwards(c.call, func(outs []Outcome, err error) ([]Outcome, error) {
				outs[0].Result++
				return outs, err
			})
		}, "truth: w: a answered to be at 1 and is at 0"},
		{"an answer too many", WholeRecord, Limits{}, func(p *process, c *code) {
			c.call = afterwards(c.call, func(outs []Outcome, err error) ([]Outcome, error) { return append(outs, Outcome{}), err })
		}, "truth: w: 3 answers for 2 inputs"},
		{"committed without its cause", WholeRecord, Limits{Faults: 2, Kinds: Refuse}, func(p *process, c *code) {
			c.call = afterwards(c.call, func(outs []Outcome, err error) ([]Outcome, error) {
				for i := range outs {
					outs[i].Err = nil
				}
				return outs, err
			})
		}, "truth: w: a answered committed with another cause than the last error"},
		{"an unknown commit called not written", WholeRecord, Limits{Faults: 1, Kinds: Delay}, func(p *process, c *code) {
			c.call = afterwards(c.call, func(outs []Outcome, err error) ([]Outcome, error) {
				if e, ok := errors.AsType[*fold.Error](err); ok {
					e.Unknown = false
				}
				return outs, err
			})
		}, "truth: w: failed with outcome unknown = false, and it is true"},
		{"complete without a look", WholeRecord, Limits{}, func(p *process, c *code) {
			c.resume = func(context.Context, string) (projected.Projection[store.ID], error) { return nil, nil }
		}, "evidence: the last sweeper: resume answered without having read"},
		{"a projection that failed answered projected", WholeRecord, Limits{Faults: 1, Kinds: Lose}, func(p *process, c *code) {
			w := write(p)
			w.Project = func(p *process, ctx context.Context, key string, r store.Record) (projected.Projection[store.ID], error) {
				_ = p.Project(ctx, key, r)
				return nil, nil
			}
			c.call = w.Provide(p).Call
		}, "evidence: w: a answered projected, which the call does not know"},
		{"a failed call after the commit", WholeRecord, Limits{Faults: 2, Kinds: Refuse}, func(p *process, c *code) {
			c.call = afterwards(c.call, func(outs []Outcome, err error) ([]Outcome, error) {
				if err == nil && outs[0].Err != nil {
					return nil, outs[0].Err
				}
				return outs, err
			})
		}, "acknowledged: w: failed after its commit was acknowledged"},
		{"no retry", WholeRecord, Limits{Faults: 1, Kinds: Refuse}, func(p *process, c *code) {
			p.w.s.Retries = 1
		}, "succeeds: w: failed after 1 disturbances with 1 retries"},
		{"a try too many", WholeRecord, Limits{Faults: 2, Kinds: Refuse}, func(p *process, c *code) {
			w := write(p)
			w.Fold.Retry = schedule.Once()
			c.call = w.Provide(p).Call
		}, "cost: w: more tries than the schedule allows: rcprprp"},
		{"a read too many", WholeRecord, Limits{}, func(p *process, c *code) {
			call := c.call
			c.call = func(ctx context.Context, key string, inputs []Input) ([]Outcome, error) {
				_, _ = p.Read(ctx, key)
				return call(ctx, key, inputs)
			}
		}, "cost: w: an undisturbed call took the path rrcp and not rcp"},
		{"a commit that changes nothing", LogOnly, Limits{}, func(p *process, c *code) {
			c.call = func(ctx context.Context, key string, inputs []Input) ([]Outcome, error) {
				r, _ := p.Read(ctx, key)
				_, err := p.Commit(ctx, key, r, r)
				return nil, err
			}
		}, "cost: w: a commit that changes nothing"},
		{"a projection of nothing", WholeRecord, Limits{}, func(p *process, c *code) {
			c.resume = func(ctx context.Context, key string) (projected.Projection[store.ID], error) {
				r, _ := p.Read(ctx, key)
				return nil, p.Project(ctx, key, r)
			}
		}, "cost: the last sweeper: a projection of a record that is not pending"},
		{"a row nobody asked for", Rows, Limits{}, func(p *process, c *code) {
			c.resume = func(ctx context.Context, key string) (projected.Projection[store.ID], error) {
				return nil, errors.Join(p.Put(ctx, key, []store.ID{0})...)
			}
		}, "cost: the last sweeper: put a without asking which rows are missing"},
		{"a commit for a record that was not read", LogOnly, Limits{}, func(p *process, c *code) {
			c.call = func(ctx context.Context, key string, inputs []Input) ([]Outcome, error) {
				_, err := p.Commit(ctx, key, store.Record{}, store.Record{Log: []store.ID{0}})
				return nil, err
			}
		}, "fresh: w: a commit for another record than the call saw last"},
		{"a batch in reverse", LogOnly, Limits{}, func(p *process, c *code) {
			c.call = func(ctx context.Context, key string, inputs []Input) ([]Outcome, error) {
				r, _ := p.Read(ctx, key)
				_, err := p.Commit(ctx, key, r, store.Record{Log: []store.ID{1, 0}})
				return nil, err
			}
		}, "order: w: a commit of [b a] to [], which is not the order of the batch"},
		{"on and on after the caller has left", WholeRecord, Limits{Cancels: 1}, func(p *process, c *code) {
			c.resume = func(_ context.Context, key string) (projected.Projection[store.ID], error) {
				return write(p).Provide(p).Resume(context.Background(), key)
			}
			call := c.call
			c.call = func(_ context.Context, key string, inputs []Input) ([]Outcome, error) {
				return call(context.Background(), key, inputs)
			}
		}, "cancelled: w: a project after the caller had left"},
		{"a panic that comes out", WholeRecord, Limits{Faults: 1, Kinds: Panic}, func(p *process, c *code) {
			c.call = afterwards(c.call, func(outs []Outcome, err error) ([]Outcome, error) {
				if p.call.panicked {
					panic("again")
				}
				return outs, err
			})
		}, "contained: w: a panic came out of the call"},
		{"on and on after the crash", WholeRecord, Limits{Crashes: 1}, func(p *process, c *code) {
			call := c.call
			c.call = func(_ context.Context, key string, inputs []Input) ([]Outcome, error) {
				for {
					if outs, err := call(context.Background(), key, inputs); err == nil {
						return outs, nil
					}
				}
			}
		}, "ends: w: the call goes on after its context has ended"},
		{"on and on", WholeRecord, Limits{}, func(p *process, c *code) {
			c.call = func(ctx context.Context, key string, inputs []Input) ([]Outcome, error) {
				for {
					if _, err := p.Read(ctx, key); err != nil {
						return nil, err
					}
				}
			}
		}, "ends: the run goes on after 200 steps"},
		{"a sweep that does nothing", WholeRecord, Limits{Crashes: 1}, func(p *process, c *code) {
			c.resume = func(ctx context.Context, key string) (projected.Projection[store.ID], error) {
				_, err := p.Read(ctx, key)
				return nil, err
			}
		}, "truth: the last sweeper: resume answered complete, and the view is []"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			s := Scenario{
				Layout:    test.layout,
				Processes: []Process{{Name: "w", Calls: []Call{Submit("k", "ab")}}},
				Limits:    test.limits,
			}
			w := newWorld(s)
			defer w.close()
			for _, p := range append(w.processes, w.sweeper) {
				test.change(p, &p.code)
			}
			r := w.explore(explore.Search{})
			var got *explore.Violation
			if r.Failure != nil {
				got = r.Failure.Violation
			}
			if got.Brief() != test.want {
				t.Errorf("%s: got %q, want %q\n%v", test.name, got.Brief(), test.want, r.Failure)
			}
		})
	}
}

// afterwards changes what call returns.
func afterwards(call batchCall, change func([]Outcome, error) ([]Outcome, error)) batchCall {
	return func(ctx context.Context, key string, inputs []Input) ([]Outcome, error) {
		return change(call(ctx, key, inputs))
	}
}

type batchCall = func(context.Context, string, []Input) ([]Outcome, error)
