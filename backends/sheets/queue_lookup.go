package sheets

import (
	"context"
	"strings"
	"time"

	"github.com/goferry/goferry/schedule"
)

// Wait blocks until the transaction has its final status, ctx ends, or the spreadsheet is
// unreadable for two minutes. It polls with a backoff of up to ten seconds and applies nothing, so
// some process must run the queue. It returns the zero Verdict if the queue no longer holds the
// transaction.
func (r Receipt) Wait(ctx context.Context) (Verdict, error) {
	if r.Verdict.Final() {
		return r.Verdict, nil
	}
	if r.queue == nil {
		return r.Verdict, &Error{Code: CodeConfiguration, Transaction: r.TransactionID, Detail: "the receipt does not come from a queue"}
	}
	waits := schedule.Exponential(500 * time.Millisecond).Capped(10 * time.Second).Jittered().Start()
	for {
		st, err := r.queue.readWhole(ctx, 0)
		if err != nil {
			return r.Verdict, err
		}
		facts := st.index.transaction(r.TransactionID)
		if len(facts) == 0 {
			return Verdict{}, nil
		}
		if v := verdictOf(facts); v.Final() {
			return v, nil
		}
		delay, _ := waits.Next(nil)
		if err := schedule.Sleep(ctx, delay); err != nil {
			return r.Verdict, err
		}
	}
}

// Lookup returns the receipt and current status of a transaction that any process has enqueued. Its
// Verdict is zero if the transaction was never enqueued, or if [Queue.Cleanup] has removed it.
func (q *Queue) Lookup(ctx context.Context, transactionID string) (Receipt, error) {
	st, err := q.readWhole(ctx, q.clock.Add(1))
	if err != nil {
		return Receipt{}, err
	}
	r := Receipt{TransactionID: strings.Clone(transactionID), queue: q} // Wait may outlive the request.
	if facts := st.index.transaction(transactionID); len(facts) > 0 {
		r.Sequence, r.Verdict = facts[0].sequence, verdictOf(facts)
	}
	return r, nil
}
