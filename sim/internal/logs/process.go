package logs

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// An entry is a letter, which is also its identity. The state is all letters in their order, so it
// tells of which entries it was made.
type (
	entry   = backends.At[string, string]
	log     = backends.Log[string, string, string]
	view    = projected.LogView[*process, string, string, log]
	outcome = projected.Outcome[*backends.Error, int64]
)

const (
	key               = "k" // The only one.
	rows, state, late = "rows", "state", "late"
)

// process is the store as the code under test uses it. Its calls are made on a coroutine, which
// parks at each operation until the history has performed it.
type process struct {
	Process
	h     *history
	view  view
	names []string // of the views in view
	code  projected.Provided[*backends.Error, string, string, string, int64]
	next  func() (struct{}, bool)
	stop  func()
	yield func(struct{}) bool

	at     int     // the index of the call under way
	parked bool    // at asks; otherwise every call has returned
	asks   request // what it waits for
	answer any     // the reply to it
	err    error   // likewise
	call   call
}

// request is an operation of the store. Its text has all of its arguments.
type request struct {
	text   string
	writes bool
	do     func() (any, error)
}

func (h *history) start(spec Process) *process {
	p := &process{Process: spec, h: h, view: tail(late), names: []string{late}}
	if !spec.Late {
		p.view, p.names = projected.Views(tail(rows), projected.StateView(state, putState)), []string{rows, state}
	}
	p.code = projected.OnLogs(
		func(input string) string { return input },
		func(state, input string, pos int64) (string, string, int64, bool) {
			return state + input, input, pos, true
		},
		func(at entry) int64 { return at.Pos },
		schedule.Recurs(h.s.Retries),
		p.view,
	).Provide(p)
	p.next, p.stop = iter.Pull(p.live)
	_, p.parked = p.next()
	return p
}

func (p *process) live(yield func(struct{}) bool) {
	p.yield = yield
	for ; p.at < len(p.Calls); p.at++ {
		p.perform(p.Calls[p.at])
	}
}

func (p *process) perform(inputs string) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	p.call = call{die: cancel}
	var outs []outcome
	var err error
	if inputs == "" {
		err = p.sweep(ctx)
	} else {
		outs, err = p.code.Call(ctx, key, strings.Split(inputs, ""))
	}
	if ctx.Err() == nil {
		p.h.returned(p, inputs, outs, err)
	}
}

func (p *process) sweep(ctx context.Context) error {
	switch {
	case p.Trims:
		return p.trim(ctx)
	case p.Audits:
		return p.audit(ctx)
	}
	if p.Late {
		if err := p.view.Register(p, ctx); err != nil {
			return err
		}
	}
	for key, err := range p.view.PendingKeys(p, ctx) {
		if err == nil {
			_, err = p.code.Resume(ctx, key)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// ask parks until the history has performed do, and returns its answer. Once the context has ended
// the process is dead, and can change nothing any more.
func ask[A any](p *process, ctx context.Context, text string, writes bool, do func() (A, error)) (answer A, err error) {
	if ctx.Err() == nil {
		p.asks = request{text, writes, func() (any, error) { return do() }}
		if !p.yield(struct{}{}) { // The history is over.
			p.at = len(p.Calls)
			p.call.die()
		}
	}
	if err := backends.Ended(ctx, text, key); err != nil {
		return answer, err
	}
	answer, _ = p.answer.(A) // Nil for an operation that returns only an error.
	return answer, p.err
}

// always is the context of every operation, because a late write lands when that of its call has
// ended.
var always = context.Background()

func (p *process) Read(ctx context.Context, _ string) (log, error) {
	return ask(p, ctx, "read", false, func() (log, error) { return p.h.store.Read(always, key) })
}

func (p *process) ReadFor(ctx context.Context, _ string, ids []string) (log, error) {
	return ask(p, ctx, "read", false, func() (log, error) { return p.h.store.ReadFor(always, key, ids) })
}

func (p *process) Commit(ctx context.Context, _ string, read, next log) (log, error) {
	text := "commit " + read.State + "+" + next.State[len(read.State):]
	return ask(p, ctx, text, true, func() (log, error) { return p.h.store.Commit(always, key, read, next) })
}

func (p *process) Move(ctx context.Context, _ string, read backends.Mark, next backends.Move) (backends.Mark, error) {
	text := fmt.Sprintf("move %s %d-%d", read.View, read.Shown, next.Shown)
	next.Left = slices.Clone(next.Left)
	for i, left := range next.Left {
		text += fmt.Sprint(" without ", left.Pos)
		if p.h.s.Parks && left.Tries > 1 {
			next.Left[i].Parked = true
			text += " for ever"
		}
	}
	if next.Stall != "" {
		text += " stalled"
	}
	for _, pos := range next.Done {
		text += fmt.Sprint(" with ", pos)
	}
	return ask(p, ctx, text, true, func() (backends.Mark, error) {
		moved, err := p.h.store.Move(always, key, read, next)
		if now, _ := p.h.log.Mark(read.View); err != nil && now.Shown <= read.Shown && read.Left == 0 && now.Stall == "" {
			p.h.broke(Forward, "the mark of %q, which is still at %d, does not move: %v", read.View, now.Shown, err)
		}
		return moved, err
	})
}

func (p *process) Left(ctx context.Context, _, view string) ([]backends.Left, error) {
	return ask(p, ctx, "left "+view, false, func() ([]backends.Left, error) {
		left, err := p.h.store.Left(always, key, view)
		for i := range left {
			left[i].Since = time.Time{} // So that it is time to try it again.
		}
		return left, err
	})
}

func (p *process) Register(ctx context.Context, view string) error {
	_, err := ask(p, ctx, "register "+view, true, func() (any, error) { return nil, p.h.register(view) })
	return err
}

func (p *process) Entries(ctx context.Context, _ string, from, to int64) iter.Seq2[entry, error] {
	return listed(p, ctx, fmt.Sprintf("entries %d-%d", from, to), p.h.store.Entries(always, key, from, to))
}

func (p *process) Behind(ctx context.Context, view string) iter.Seq2[string, error] {
	return listed(p, ctx, "list "+view, p.h.store.Behind(always, view))
}

// Lag is for people, and no operation of the history.
func (p *process) Lag(_ context.Context, view string) (backends.Lag, error) {
	return p.h.store.Lag(always, view)
}

// listed yields what all yields, which the store reads when the first of it is asked for.
func listed[A any](p *process, ctx context.Context, text string, all iter.Seq2[A, error]) iter.Seq2[A, error] {
	return func(yield func(A, error) bool) {
		if _, err := ask(p, ctx, text, false, func() (any, error) { return nil, nil }); err != nil {
			yield(*new(A), err)
			return
		}
		all(yield)
	}
}

// tail is a view with one row for each entry. Each is put by an operation of its own, so that a
// process can die between two of them.
func tail(name string) view {
	return projected.Tail(name, func(p *process, ctx context.Context, _ string, page []entry) []error {
		errs := make([]error, len(page))
		for i, row := range page {
			errs[i] = p.put(ctx, name, row.Entry, func(shown string) string {
				if strings.Contains(shown, row.Entry) {
					return shown
				}
				return shown + row.Entry
			})
		}
		return errs
	})
}

// putState leaves an object of a higher version alone. The version of one is its length.
func putState(p *process, ctx context.Context, _ string, object string, version int64) error {
	return p.put(ctx, state, object, func(shown string) string {
		if version < int64(len(shown)) {
			return shown
		}
		return object
	})
}

var errRow = failure.New("no such row")

func (p *process) put(ctx context.Context, view, what string, next func(shown string) string) error {
	_, err := ask(p, ctx, "put "+view+" "+what, true, func() (any, error) {
		if view != state && strings.Contains(p.h.s.Refused, what) {
			return nil, errRow
		}
		p.h.views[view] = next(p.h.views[view])
		return nil, nil
	})
	return err
}
