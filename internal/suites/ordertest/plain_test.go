package ordertest

import (
	"context"
	"iter"
	"slices"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// This file has the targets whose step finds the duplicates, so that the library has no proof that a write has landed.

type record struct {
	snapshot
	fence   int
	pending bool
}

func (r record) isPending() bool { return r.pending }

func (r record) rowsByID() iter.Seq2[string, row] {
	return func(yield func(string, row) bool) {
		for _, row := range r.rows {
			if !yield(row.id, row) {
				return
			}
		}
	}
}

// client is one process's connection to a store with one record.
type client struct {
	world  *world
	stored *record
}

func (c client) read(context.Context, string) (record, error) {
	err := c.world.read()
	return *c.stored, err
}

func (c client) swap(_ context.Context, _ string, read, next record) (record, error) {
	next.fence = read.fence + 1
	return next, c.world.write(func() error {
		if c.stored.fence != read.fence {
			return storeError(backends.ErrConflict)
		}
		*c.stored = next
		return nil
	})
}

func (c client) clear(ctx context.Context, key string, read record) error {
	next := read
	next.pending = false
	_, err := c.swap(ctx, key, read, next)
	return err
}

func (client) missing(_ context.Context, _ string, r record) ([]string, error) {
	return []string{r.rows[len(r.rows)-1].id}, nil
}

func (c client) put(_ context.Context, _ string, rows []row) []error {
	err := c.world.write(func() error { return nil })
	return slices.Repeat([]error{err}, len(rows))
}

type plainFold = fold.FoldWrite[client, *backends.Error, string, input, string, record, string]

func newFold(r rules, retries int) plainFold {
	step := func(at record, in input) (next record, text string, changed bool) {
		for _, first := range at.rows {
			if first.id == in.id {
				return at, first.text, false
			}
		}

		at.state, text, changed = r.decide(at.state, in)
		at.rows = append(slices.Clip(at.rows), row{in.id, text})
		at.pending = true
		return at, text, changed
	}
	return fold.New[*backends.Error](input.ident, client.read, step, client.swap, schedule.Recurs(retries))
}

func plain(name string, provide func(plainFold, client) batchFunc) target {
	return target{name: name, prepare: func(r rules, retries int) func(*world) system {
		commit := newFold(r, retries)

		return func(w *world) system {
			stored := new(record)
			return system{
				caller:        provide(commit, client{w, stored}),
				rival:         provide(commit, client{nil, stored}),
				settle:        func() snapshot { return stored.snapshot },
				rowsHaveOrder: true,
			}
		}
	}}
}

var (
	bareFold = plain("fold", func(commit plainFold, c client) batchFunc {
		return onKey("k", commit.Provide(c).Call, func(text string) answer { return answer{text: text} })
	})

	wholeRecord = plain("WholeRecord", func(commit plainFold, c client) batchFunc {
		return onKey("k", projected.WholeRecord(commit, record.isPending, client.clear).Provide(c).Call, answerInOutcome)
	})

	perRow = plain("Rows", func(commit plainFold, c client) batchFunc {
		project := projected.Rows(record.rowsByID, client.missing, client.put, client.clear)
		return onKey("k", projected.New(commit, record.isPending, project).Provide(c).Call, answerInOutcome)
	})
)
