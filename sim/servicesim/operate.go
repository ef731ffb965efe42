package servicesim

import (
	"context"
	"errors"
	"iter"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/sim/internal/picture"
)

// operatorsReason is the rejection of a message that the simulated operator has given up on.
const operatorsReason = goferry.Rejection("servicesim: rejected by the operator")

// called counts a call of a method of goferry.Service.
func (o *opened[S, C, E]) called(method string) { o.run.count(methodsRow, method) }

// health calls Health, and checks that it fails while a delivery is overdue. maxLag is at most a minute.
func (o *opened[S, C, E]) health(ctx context.Context, maxLag time.Duration) error {
	o.called("Health")
	overdue := o.run.overdue(o.name())
	err := o.Health(ctx, maxLag)
	if err == nil && overdue != "" && overdue == o.run.overdue(o.name()) {
		o.run.fail(reported, "Health of %s returned nil, although %s is overdue", o.name(), overdue)
	}
	return err
}

// shorten trims or deletes a key. A view or a fault may prevent that.
func (o *opened[S, C, E]) shorten(ctx context.Context, a address, erase bool) {
	if erase && o.Kit.Delete {
		o.erase(ctx, a)
		return
	}

	o.called("Trim")
	if first, _ := o.Trim(ctx, a.key, goferry.End); first > 0 {
		o.run.note(o.who, picture.Write, "", "trim %v before #%d", a, first)
		o.run.count(o.name(), "trims")
	}
}

// erase deletes a key, and checks that the awaited view then has a tombstone after all earlier events.
func (o *opened[S, C, E]) erase(ctx context.Context, a address) {
	o.called("Delete")
	before := o.run.log(a)
	if err := o.Service.Delete(ctx, a.key); err != nil {
		return
	}
	o.run.note(o.who, picture.Other, "", "delete %v", a)

	delivered := o.run.log(a)[:o.run.advance(awaitedProbe, a, 0)]
	for _, rec := range before {
		erases := func(later record) bool { return later.index > rec.index && later.isTombstone() }
		if len(rec.Entry.Events) > 0 && !slices.ContainsFunc(delivered, erases) {
			o.run.fail(erased, "Delete of %v returned nil, but no view got a tombstone after %v", a, rec)
		}
	}
}

// operate does what an operator would about the stalled checkpoints of a. It gives up on entries only
// in a world that expects that.
func (o *opened[S, C, E]) operate(ctx context.Context, a address) {
	for _, mark := range o.run.marks(a) {
		if mark.Stall == "" {
			continue
		}

		switch {
		case o.run.hostile && mark.View == envelope.MessagesView:
			o.called("RejectMessages")
			_, _ = o.RejectMessages(ctx, a.key, mark.Shown, operatorsReason)
		case o.run.hostile && o.run.blockedByPoison(a, mark):
			o.checkReported(ctx, a, mark)
			o.called("Discard")
			_ = o.Discard(ctx, a.key, mark.View, mark.Shown)
		default:
			o.called("Retry")
			_ = o.Retry(ctx, a.key, mark.View)
		}
	}
}

// blockedByPoison reports whether the entry at mark is one that its view can never handle. A view that gets
// several entries in a call stalls at the first of them, until its retries have narrowed the cause down.
func (r *run) blockedByPoison(a address, mark backends.Mark) bool {
	log := r.log(a)
	life := lifeUpTo(log, int64(len(log)-1))
	return mark.Shown < int64(len(life)) && r.poison(mark.View, life[mark.Shown])
}

// checkReported checks that Health fails while a checkpoint is stalled.
func (o *opened[S, C, E]) checkReported(ctx context.Context, a address, stalled backends.Mark) {
	err := o.Health(ctx, time.Nanosecond)
	unmoved := slices.ContainsFunc(o.run.marks(a), func(now backends.Mark) bool { return now.View == stalled.View && now.Fence == stalled.Fence })
	if err == nil && unmoved && o.run.behind == 0 {
		o.run.fail(reported, "Health returned nil, although %s is stuck at %v #%d", stalled.View, a, stalled.Shown)
	}
}

// operateMeanwhile has an operator look at every key once a second, until stop is called.
func (r *run) operateMeanwhile(p *process) (stop func()) {
	if !r.hostile {
		return func() {}
	}

	ctx, cancel := context.WithCancel(context.Background())
	var operator sync.WaitGroup
	operator.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(time.Second):
			}
			for _, name := range slices.Sorted(maps.Keys(p.services)) {
				for _, log := range r.logs(name) {
					p.services[name].operate(ctx, address{name, log[0].Key})
				}
			}
		}
	})
	return func() {
		cancel()
		operator.Wait()
	}
}

// inspect calls one of the methods that change no entry, which n chooses. Any of them may meet a fault.
func (o *opened[S, C, E]) inspect(ctx context.Context, a address, n int) {
	switch n % 8 {
	case 0:
		o.operate(ctx, a)
	case 1:
		o.called("History")
		page, _ := o.History(ctx, a.key, 0, 5)
		o.checkPage(page)
	case 2:
		o.called("HistoryBefore")
		page, _ := o.HistoryBefore(ctx, a.key, goferry.End, 5)
		slices.Reverse(page)
		o.checkPage(page)
	case 3:
		o.called("Follow")
		o.follow(ctx, a)
	case 4:
		o.called("Keys")
		o.checkKeys(o.Service.Keys(ctx))
	case 5:
		o.called("Lag")
		_, _ = o.Lag(ctx)
		o.called("Live")
		_ = o.Live()
	case 6:
		o.called("ListKeys")
		o.checkKeys(o.keysByPage(ctx))
	case 7:
		o.called("Lookup")
		o.checkLookup(ctx, a, "r1")
	}
}

// checkPage checks that entries are committed and consecutive.
func (o *opened[S, C, E]) checkPage(entries []goferry.Entry[E]) {
	for i, entry := range entries {
		_, committed := o.indexOf(entry)
		if !committed || i > 0 && entry.Offset != entries[i-1].Offset+1 {
			o.run.fail(fresh, "%s read %+v, which is not the next entry of the log", o.who, entry)
		}
	}
}

// follow checks that a follower gets no entry twice, and skips entries only for a tombstone.
func (o *opened[S, C, E]) follow(ctx context.Context, a address) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()

	var run []goferry.Entry[E]
	for entry, err := range o.Follow(ctx, a.key, 0) {
		if err != nil {
			break
		}
		if entry.Deleted && (len(run) == 0 || entry.Offset > run[len(run)-1].Offset) {
			o.checkPage(run)
			run = nil
		}
		run = append(run, entry)
	}
	o.checkPage(run)
}

// checkKeys checks that a listing has only keys that exist, and every key that was in use throughout the call.
func (o *opened[S, C, E]) checkKeys(keys iter.Seq2[string, error]) {
	before := o.run.logs(o.name())
	listed := map[string]bool{}
	for key, err := range keys {
		if err != nil {
			return
		}
		listed[key] = true
		if len(o.run.log(address{o.name(), key})) == 0 {
			o.run.fail(fresh, "Keys listed %q, which has never had an entry", key)
		}
	}

	for _, life := range before {
		a := address{o.name(), life[0].Key}
		untouched := len(o.run.removalsOf(a)) == 0 && !slices.ContainsFunc(o.run.log(a), record.isTombstone)
		if untouched && !listed[a.key] {
			o.run.fail(fresh, "Keys omitted %v", a)
		}
	}
}

// keysByPage lists the keys with pages of one.
func (o *opened[S, C, E]) keysByPage(ctx context.Context) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		for after := ""; ; {
			page, err := o.ListKeys(ctx, "", after, 1)
			if err != nil {
				yield("", err)
				return
			}
			if len(page) == 0 || !yield(page[0], nil) {
				return
			}
			after = page[0]
		}
	}
}

// checkLookup checks that Lookup returns the entry of id, and does not call an ID unknown before it has expired.
func (o *opened[S, C, E]) checkLookup(ctx context.Context, a address, id string) {
	before := o.run.log(a)
	entry, found, err := o.Lookup(ctx, a.key, id)
	if err != nil {
		return
	}

	if found {
		if _, committed := o.indexOf(entry); !committed || entry.ID != id {
			o.run.fail(oneAnswer, "Lookup of %v %s returned %+v, which is not its entry in the log", a, id, entry)
		}
		return
	}

	window := o.run.windowOf(a.service)
	for _, rec := range before {
		mayHaveExpired := window > 0 && time.Since(rec.time())+o.run.skew >= window
		if rec.ID == id && !mayHaveExpired {
			o.run.fail(fresh, "Lookup did not find %v", rec)
		}
	}
}

// shutDown closes the service in the way of a process that is given a second to stop.
func (o *opened[S, C, E]) shutDown() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()

	o.called("Close")
	if err := o.Close(ctx); err != nil && !errors.Is(err, context.DeadlineExceeded) {
		o.run.note(o.who, picture.Trouble, err.Error(), "close %s", o.name())
	}
}
