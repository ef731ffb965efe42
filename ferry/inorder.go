package ferry

import (
	"context"
	"errors"

	"github.com/goferry/goferry/failure"
)

// The waiters that one SubmitInOrder has for one key form a chain. When an input fails, the chain breaks there: the
// inputs behind it are withdrawn, and no more are added. That happens while the lane is still busy, so no batch can
// take them first. An input can fail in these places:
//
//   - Before it is queued. See chains.enqueue.
//   - With its batch. See breakChainsLocked.
//   - Because its batch is overdue. See answerOverdue and awaitOverdueAnswersLocked.
//   - Because of Close, WaitUpTo or the caller's context. These need no chain, because they fail the inputs behind it
//     first, or in the same critical section.
//
// A search of the queues could replace the chain, but each failed batch would then visit the blocked inputs of all keys.

// ErrSkipped means that [Ferry.SubmitInOrder] has not written an input, because an earlier input of its
// key had failed. Submit the earlier input again, and then the skipped input. The error is not
// permanent, and is the same value as goferry.ErrSkipped.
var ErrSkipped = errors.New("goferry: skipped after an earlier request of the key failed")

var errNoOrder = failure.New("ferry: SubmitInOrder needs a ferry that keeps each key's order, which Keyless, Lookup and WithRank do not")

// SubmitInOrder is [Ferry.SubmitAll] for inputs that must not overtake each other, such as the lines of
// a file.
//
// Suppose that lines 1 to 3 are for one account, and the batch with line 2 fails while line 3 is still queued. Line 3
// is then not sent, and fails with [ErrSkipped], unless it has already failed for another reason. Any error stops a
// key's later inputs in this way. Other keys go on, and so do other callers of the same key.
//
// If your store recognizes inputs that it already has, you can then resubmit all lines, or only the
// failed lines in their order. You may leave out a line that you give up on. Finish resubmitting before
// you submit newer inputs of the same keys. docs/lanes.md#importing-in-order has a whole importer.
//
// A pipeline may reject an input, such as a withdrawal from an empty account. A rejection is an output and not an
// error, so the later inputs go on. Suppose that the withdrawal on line 2 is rejected, and the deposit on line 3 is
// stored. If you resubmit all lines, the withdrawal could be accepted after all. To prevent that, let your pipeline
// store its rejections. Package outbox stores the latest rejections of SubmitInOrder for you. It learns from the
// batch's context whether an input came from SubmitInOrder. If you wrap the batch function of package outbox, your
// wrapper must therefore pass that context on.
//
// The ferry can skip only the inputs of later batches. If lines 2 and 3 share a batch, and your batch
// function fails line 2 with [InputErrors], the batch function must itself fail line 3 too.
//
// A ferry from [Keyless] or [Lookup], or with [Ferry.WithRank], does not keep the order of submission.
// On these ferries SubmitInOrder sends nothing, and fails every input with a permanent error.
//
// If the key function panics for an input, all later inputs are skipped, because the failed input could
// belong to any key.
func (f *Ferry[K, I, O]) SubmitInOrder(ctx context.Context, inputs []I) ([]O, []error) {
	return f.core.submitInOrder(ctx, inputs)
}

func (f *core[K, I, O]) submitInOrder(ctx context.Context, inputs []I) ([]O, []error) {
	outs := make([]O, len(inputs))
	errs := make([]error, len(inputs))
	if !f.finishesInOrder() {
		for i := range errs {
			errs[i] = &Error{Err: errNoOrder}
		}
		return outs, errs
	}

	waiters := make([]*waiter[K, I, O], len(inputs))
	c := chains[K, I, O]{ferry: f, last: map[K]*waiter[K, I, O]{}}
	for i, input := range inputs {
		waiters[i], errs[i] = c.enqueue(ctx, input)
	}

	f.awaitAll(ctx, waiters, outs, errs)
	f.recycleChains(waiters)
	return outs, errs
}

// chains builds the chains of one SubmitInOrder. Only the goroutine of that call uses it.
type chains[K comparable, I, O any] struct {
	ferry     *core[K, I, O]
	last      map[K]*waiter[K, I, O] // the end of each key's chain, or nil once an input of the key has been refused
	allBroken bool                   // an input has been refused whose key is not known
}

// enqueue is like core.enqueue, but appends the waiter to the chain of its key, and refuses it if that is broken.
func (c *chains[K, I, O]) enqueue(ctx context.Context, input I) (*waiter[K, I, O], error) {
	f := c.ferry
	w, key, hasKey, err := f.waiterFor(ctx, input)
	if err != nil {
		switch {
		case !hasKey:
			c.allBroken = true
		case hashable(key): // Otherwise it equals no key that has a lane.
			c.last[key] = nil
		}
		return nil, err
	}

	if err := c.arrive(w, key); err != nil {
		c.last[key] = nil
		return nil, f.refuse(w, key, err)
	}

	c.last[key] = w
	return w, nil
}

// arrive hands w to its lane and links it to its predecessor, or returns why it is refused.
func (c *chains[K, I, O]) arrive(w *waiter[K, I, O], key K) error {
	previous, follows := c.last[key]
	if c.allBroken || follows && previous == nil {
		return ErrSkipped
	}

	f := c.ferry
	f.mu.Lock()
	defer f.unlockAndWake()

	if follows && previous.chainBroken {
		return ErrSkipped
	}
	if err := f.arriveLocked(w, key, nil); err != nil {
		return err
	}

	w.inChain = true
	if follows {
		previous.successor = w
	}
	return nil
}

// breakChainsLocked skips the successors of each input that has failed in b, which has an error and is not split.
func (f *core[K, I, O]) breakChainsLocked(b *batch[K, I, O]) {
	i := 0
	for w := range b.waiters.all {
		failed := b.inputErrs == nil || b.inputErrs[i] != nil
		if failed && w.inChain {
			f.breakChainLocked(w)
		}
		i++
	}
}

// breakChainLocked fails the successors of an input that are blocked or queued. Its lane must be busy.
func (f *core[K, I, O]) breakChainLocked(failed *waiter[K, I, O]) {
	if failed.provisional != nil {
		return // The input is committed, and its caller has been told so.
	}

	for w := failed; w != nil && !w.chainBroken; w = w.successor {
		w.chainBroken = true

		switch w.state {
		case blocked:
			f.withdrawBlockedLocked(w)
		case queued:
			f.withdrawQueuedLocked(w)
		default:
			continue // It is in the same batch, or has its answer.
		}
		f.answerUnwrittenLocked(w, ErrSkipped)
	}
}

// hasChain reports whether one of the waiters belongs to a SubmitInOrder.
func hasChain[K comparable, I, O any](waiters list[*waiter[K, I, O]]) bool {
	for w := range waiters.all {
		if w.inChain {
			return true
		}
	}
	return false
}

// awaitOverdueAnswersLocked keeps the lane of b busy while the answers to its overdue inputs may still break a chain.
// Those depend on user code, so it releases f.mu while it waits.
func (f *core[K, I, O]) awaitOverdueAnswersLocked(b *batch[K, I, O]) {
	if answered := b.overdueAnswered; answered != nil {
		f.mu.Unlock()
		<-answered
		f.mu.Lock()
	}
}

// recycleChains recycles the waiters of a finished SubmitInOrder, unless a batch still has one, and could follow its chain.
func (f *core[K, I, O]) recycleChains(waiters []*waiter[K, I, O]) {
	for _, w := range waiters {
		if w != nil && w.callerGone {
			return
		}
	}

	for _, w := range waiters {
		if w != nil {
			w.inChain = false
			f.recycleWaiter(w)
		}
	}
}
