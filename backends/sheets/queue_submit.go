package sheets

import (
	"cmp"
	"context"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/store/lanedefaults"
	"github.com/goferry/goferry/projected"
)

// Outcome is the result of [Queue.Submit]. If its Status is Projected, the transaction has ended,
// and the Verdict says how; it is pending only if it could not be read. If the Status is Committed,
// the transaction is queued, and Err says why it has not ended.
type Outcome = projected.Outcome[*Error, Receipt]

// Submit enqueues a transaction and applies it. Concurrent callers share one append and one apply.
// Submit blocks until both are done or ctx ends. A transaction that fails, for example with a
// conflict, is reported in its Verdict and not as an error.
//
// The error is an [*Error] if the transaction was rejected and nothing was queued. Otherwise it
// comes from the ferry or the commit, and [ferry.NotSent] and [fold.Error] say whether anything was
// written. If the outcome is unknown, resubmit the transaction: the queue deduplicates it by its
// IDs.
func (q *Queue) Submit(ctx context.Context, tx Transaction) (Outcome, error) {
	if err := tx.check(); err != nil {
		return Outcome{}, err
	}
	defer q.upkeep.submitting()()
	out, err := q.lanes.Submit(ctx, tx.copied())
	if err != nil {
		return Outcome{}, q.explainTimeout(err)
	}
	if out.Result.refused != nil {
		return Outcome{}, out.Result.refused
	}
	out.Result.queue = q
	return Outcome{Status: out.Status, Result: out.Result.Receipt, Err: out.Err}, nil
}

// Close makes every later [Queue.Submit] fail, and blocks until those in flight have ended or ctx
// ends. See [ferry.Ferry.Close]. The other methods keep working. [Queue.Run] says what a short job must do first.
func (q *Queue) Close(ctx context.Context) error {
	q.endPauses()
	if err := q.lanes.Close(ctx); err != nil {
		return err
	}
	q.pauses.Wait()
	q.warnOfShortRun(ctx)
	return nil
}

// submitted is an outcome inside the ferry, where a refusal is a result and not yet an error.
type submitted = projected.Outcome[*Error, answer]

// applying is the part of a batch's time that is kept for the second half of its way.
const applying = time.Minute

// write is the round trip of [Queue.Submit]: transactions are appended to the queue, and then
// applied to the tables.
var write = projected.New(
	fold.New[*Error](Transaction.id, (*caller).readShared, step, (*caller).appendToApply, contested).For(
		func(c *caller, ctx context.Context, key string, _ []string) (*state, error) {
			return c.readInTurn(ctx, key)
		}),
	(*state).pending,
	(*caller).project,
)

// newLanes returns the ferry of [Queue.Submit]. All transactions share one lane, because a
// spreadsheet has one order of commits. The only other lane is that of [Queue.pauseLane].
func (q *Queue) newLanes() *ferry.Ferry[string, Transaction, submitted] {
	config := lanedefaults.ForAnyStore(q.config.Ferry)
	config.MaxWeight = cmp.Or(config.MaxWeight, maxRequest-overhead)
	config.BatchTimeout = cmp.Or(config.BatchTimeout, patience+applying)
	config.MaxInFlight = 1

	closing, cancel := context.WithCancel(context.Background())
	q.endPauses = cancel
	laneOf := func(tx Transaction) string {
		if tx.isPause() {
			return pauseKey
		}
		return q.id
	}

	return ferry.PerKeyWeighed(config, laneOf, Transaction.weight,
		func(ctx context.Context, id string, txs []Transaction) ([]submitted, error) {
			if txs[0].isPause() {
				wait, cancel := patient(closing)
				defer cancel()
				_ = q.giveWay(wait) // If it fails, the next batch waits in its turn.
				return make([]submitted, len(txs)), nil
			}

			c := &caller{Queue: q}
			defer c.leave()
			write := write
			write.Reserve = applying
			outs, err := write.Provide(c).Call(ctx, id, txs)
			if err == nil {
				q.fillVerdicts(ctx, outs)
			}
			return outs, err
		})
}

// appendToApply commits what step accepted. The response shows the rows of the tables that the new
// transactions need, which saves a read before they are applied.
func (c *caller) appendToApply(ctx context.Context, _ string, read, next *state) (*state, error) {
	ch := addition(next.added)
	groups, _ := groupRows(ch.added)
	ch.readBackTables = c.refs(read.meta, groups)
	after, err := c.commitInTurn(ctx, read, ch)
	if err == nil && c.client.Backlog() > 0 {
		c.pauseLane()
	}
	return after, err
}

// pauseKey is the key of the ferry's pauses.
const pauseKey = "(quota)"

// isPause reports whether t stands for a pause. No caller can submit a transaction without an ID.
func (t Transaction) isPause() bool { return t.ID == "" }

// pauseLane makes the ferry wait for the quota before it forms its next batch: a pause takes its only
// slot once the current batch has returned. If the batch did the waiting, those who arrive meanwhile
// could not join it, and would have to wait for the quota twice.
func (q *Queue) pauseLane() {
	q.pauses.Go(func() {
		_, _ = q.lanes.Submit(context.Background(), Transaction{}) // If it is rejected, the next batch waits.
	})
}

// project applies the queue. It reads the newest state itself, in turns of its own.
func (c *caller) project(ctx context.Context, _ string, _ *state) (projected.Projection[string], error) {
	c.leave()
	defer c.endApply()
	p := c.newPass(ProcessOptions{}, unbounded)
	if err := p.pass(ctx, new(bool)); err != nil {
		return nil, err
	}
	return p.progress.Waiting, nil
}

// endApply makes the next turn wait for the quota, also if there was nothing to apply.
func (q *Queue) endApply() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.applyNext = false
}

// fillVerdicts gives every projected outcome its verdict, because the projection lists only the
// transactions that wait. It reads the spreadsheet at most once, if this process does not know a
// verdict yet.
func (q *Queue) fillVerdicts(ctx context.Context, outs []submitted) {
	var read bool
	for i := range outs {
		out := &outs[i]
		receipt := &out.Result.Receipt
		if out.Status != projected.Projected || out.Result.refused != nil || receipt.Verdict.Final() {
			continue
		}
		receipt.Verdict = q.known(receipt.TransactionID)
		if !receipt.Verdict.Final() && !read {
			read = true
			_, _ = q.readWhole(ctx, q.clock.Add(1)) // If it fails, the verdict stays pending.
			receipt.Verdict = q.known(receipt.TransactionID)
		}
	}
}

// known returns the verdict of a transaction as of the last read or commit of this process. It is
// pending if there is none at hand, and the zero Verdict if the queue does not hold the
// transaction.
func (q *Queue) known(id string) Verdict {
	q.mu.Lock()
	last := q.last
	q.mu.Unlock()
	if last == nil {
		return Verdict{Status: StatusPending}
	}
	switch facts := last.index.transaction(id); {
	case len(facts) > 0:
		return verdictOf(facts)
	case last.index.missing() > 2: // It may have ended long ago.
		return Verdict{Status: StatusPending}
	}
	return Verdict{}
}
