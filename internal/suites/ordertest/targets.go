package ordertest

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// This file has the targets that run on a bundled store.

var keys atomic.Int64

func newKey() string { return fmt.Sprint("k", keys.Add(1)) }

// onKey turns the Call of a pipeline into a [batchFunc].
func onKey[O any](key string, call func(context.Context, string, []input) ([]O, error), answerOf func(O) answer) batchFunc {
	return func(ctx context.Context, inputs []input) ([]answer, error) {
		outs, err := call(ctx, key, inputs)

		var answers []answer
		for _, out := range outs {
			answers = append(answers, answerOf(out))
		}
		return answers, err
	}
}

// disturbed returns f with its reads and writes passing through w. A wrapper of the store would lose the store's shortcuts.
func disturbed[R any, E error, S, O any](
	w *world, f fold.FoldWrite[R, E, string, input, string, S, O],
) fold.FoldWrite[R, E, string, input, string, S, O] {
	var none S
	healthy := f

	f.Read = func(env R, ctx context.Context, key string) (S, error) {
		if err := w.read(); err != nil {
			return none, err
		}
		return healthy.Read(env, ctx, key)
	}

	if f.ReadFor != nil {
		f.ReadFor = func(env R, ctx context.Context, key string, ids []string) (S, error) {
			if err := w.read(); err != nil {
				return none, err
			}
			return healthy.ReadFor(env, ctx, key, ids)
		}
	}

	f.Write = func(env R, ctx context.Context, key string, read, next S) (stored S, err error) {
		err = w.write(func() (err error) {
			stored, err = healthy.Write(env, context.WithoutCancel(ctx), key, read, next)
			return err
		})
		return stored, err
	}
	return f
}

type logStore = backends.LogStore[string, int, string, string]

const viewName = "view"

// logOn is projected.OnLogs on store. An entry is the text of its answer.
func logOn(store logStore) target {
	view := projected.StateView(viewName, func(logStore, context.Context, string, int, int64) error { return nil })
	replay := func(at backends.At[string, string]) string { return at.Entry }

	return target{name: "OnLogs", prepare: func(r rules, retries int) func(*world) system {
		step := func(state int, in input, _ int64) (next int, entry, output string, accepted bool) {
			next, text, accepted := r.decide(state, in)
			return next, text, text, accepted
		}
		healthy := projected.OnLogs(input.ident, step, replay, schedule.Recurs(retries), view)

		return func(w *world) system {
			key, write := newKey(), healthy
			write.Fold = disturbed(w, healthy.Fold)
			return system{
				caller:        onKey(key, write.Provide(store).Call, answerInOutcome),
				rival:         onKey(key, healthy.Provide(store).Call, answerInOutcome),
				settle:        func() snapshot { return readLog(store, key) },
				rowsHaveOrder: true,
			}
		}
	}}
}

func answerInOutcome(o projected.Outcome[*backends.Error, string]) answer {
	return answer{text: o.Result}
}

func readLog(store logStore, key string) snapshot {
	ctx := context.Background()
	log := must(store.Read(ctx, key))

	found := snapshot{state: log.State}
	for at, err := range store.Entries(ctx, key, 0, log.Len) {
		found.rows = append(found.rows, must(row{at.ID, at.Entry}, err))
	}
	return found
}

// Line is the row of an outbox.
type Line struct {
	Text string
	At   time.Time `json:",omitzero"`
}

type outboxPipeline = outbox.Pipeline[int, input, Line]

func newOutbox(r rules, config outbox.Config, retries int) outboxPipeline {
	var at time.Time
	if r.style == timed {
		at = time.Now()
	}

	step := func(state int, in input) (int, Line, error) {
		next, text, accepted := r.decide(state, in)
		if !accepted {
			return state, Line{}, errors.New(text)
		}
		return next, Line{text, at}, nil
	}

	config.Retry = schedule.Recurs(retries)
	return outbox.New(input.ident, step, config)
}

// outboxOn is an outbox on a bundled store.
func outboxOn(name string, store *outbox.Store[Line], config outbox.Config) target {
	return target{name: name, prepare: func(r rules, retries int) func(*world) system {
		healthy := newOutbox(r, config, retries)

		return func(w *world) system {
			key, write := newKey(), healthy
			write.Fold = disturbed(w, healthy.Fold)
			return system{
				caller: onKey(key, write.Provide(store).Call, answerInResult),
				rival:  onKey(key, healthy.Provide(store).Call, answerInResult),
				settle: func() snapshot { return settleOutbox(healthy, store, key) },
			}
		}
	}}
}

func answerInResult(o outbox.Outcome[Line]) answer {
	if o.Result.Rejection != nil {
		return answer{text: o.Result.Rejection.Error()}
	}
	return answer{text: o.Result.Row.Text, isNew: !o.Result.Duplicate}
}

// everyID has the IDs that a world can choose.
var everyID = []string{"s", "a", "b", "c", "d", "r1", "r2", "r3"}

func settleOutbox(write outboxPipeline, table outbox.Table[Line], key string) snapshot {
	ctx := context.Background()
	must(write.Provide(table).Resume(ctx, key))

	found := snapshot{state: must(write.Fold.Read(table, ctx, key)).State}
	lines := must(table.Find(ctx, key, everyID))
	for _, id := range everyID {
		if line, ok := lines[id]; ok {
			found.rows = append(found.rows, row{id, line.Text})
		}
	}
	return found
}
