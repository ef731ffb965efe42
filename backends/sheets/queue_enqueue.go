package sheets

import (
	"context"
	"time"

	"github.com/goferry/goferry/fold"
)

// EnqueueOptions are the options of [Queue.EnqueueTasks]. The zero value only enqueues.
type EnqueueOptions struct {
	// Process applies the queue before EnqueueTasks returns, as [Queue.ProcessTaskQueueBulk] does.
	Process bool
	_       struct{}
}

// EnqueueTasks adds transactions to the queue in one atomic write. It returns their receipts in the
// same order, without waiting for them to be applied. A transaction that is already queued keeps
// its sequence, and its receipt has its final status if it has ended.
//
// The error is or wraps an [*Error]. A rejection names the transaction and the task. With
// [EnqueueOptions].Process the receipts are returned even if processing fails, because the
// transactions are queued.
func (q *Queue) EnqueueTasks(ctx context.Context, txs []Transaction, opts EnqueueOptions) ([]Receipt, error) {
	if err := checkAll(txs); err != nil {
		return nil, err
	}
	if len(txs) == 0 {
		return nil, nil
	}
	copies := make([]Transaction, len(txs))
	for i, tx := range txs {
		copies[i] = tx.copied()
	}
	within, cancel := patient(ctx)
	defer cancel()
	c := &caller{Queue: q}
	outs, err := enqueue.Provide(c).Call(within, q.id, [][]Transaction{copies})
	c.leave()
	if err != nil {
		return nil, err
	}
	receipts := make([]Receipt, len(txs))
	for i, a := range outs[0] {
		if a.refused != nil {
			return nil, a.refused
		}
		receipts[i] = a.Receipt
		receipts[i].queue = q
	}
	if !opts.Process {
		return receipts, nil
	}
	wrote := true // Whatever happens now, the transactions are in the queue.
	_, err = q.process(ctx, ProcessOptions{}, unbounded, &wrote)
	for i := range receipts {
		receipts[i].Verdict = q.known(receipts[i].TransactionID)
	}
	return receipts, err
}

// checkAll refuses transactions that could not be stored together.
func checkAll(txs []Transaction) error {
	weight := overhead
	for _, tx := range txs {
		if err := tx.check(); err != nil {
			return err
		}
		if weight += tx.weight(); weight > maxRequest {
			return &Error{Code: CodeTooLarge, Transaction: tx.ID, Detail: "the transactions do not fit one request"}
		}
	}
	return nil
}

// enqueue is the commit of [Queue.EnqueueTasks]. Its inputs are lists of transactions, because each
// list is taken or refused as a whole.
var enqueue = fold.New[*Error](batchID, (*caller).readInTurn, stepAll, (*caller).appendPending, contested)

func batchID([]Transaction) string { return "" }

// stepAll accepts all of several transactions, or none.
func stepAll(st *state, txs []Transaction) (*state, []answer, bool) {
	next, changed := st, false
	answers := make([]answer, len(txs))
	for i, tx := range txs {
		after, a, ch := step(next, tx)
		if answers[i] = a; a.refused != nil {
			return st, answers, false
		}
		if ch {
			next, changed = after, true
		}
	}
	return next, answers, changed
}

func (c *caller) appendPending(ctx context.Context, _ string, read, next *state) (*state, error) {
	return c.commitInTurn(ctx, read, addition(next.added))
}

// addition returns the change that appends the rows of new transactions.
func addition(added []enqueued) change {
	now := time.Now()
	var ch change
	for _, e := range added {
		for i := range e.tx.Tasks {
			ch.added = append(ch.added, newQueueRow(e.tx, i, e.sequence+int64(i), StatusPending, now))
		}
	}
	return ch
}
