package sheets

import (
	"context"
	"slices"
	"time"
)

// Discard abandons a transaction permanently: one that has failed, or an open one, such as one that
// blocks the queue. It is never applied afterwards. Its payloads are redacted at once, it can no longer
// be reset, and it counts as failed with [CodeDiscarded], which [QueueStatus] does not count as a
// failure.
//
// The error has [CodeInvalidTask] if the queue does not hold the transaction, if it has been applied,
// or if other software has marked it as processing less than [Config].Lease ago. Check the tables after
// discarding one with an older mark, because that software may have applied a part of it.
func (q *Queue) Discard(ctx context.Context, transactionID string) error {
	_, err := q.DiscardAll(ctx, []string{transactionID})
	return err
}

// DiscardAll is [Queue.Discard] for many transactions, of which it discards up to a thousand in each
// commit. It returns how many it has discarded, from the beginning of the list. If one cannot be
// discarded, none of its commit is.
func (q *Queue) DiscardAll(ctx context.Context, transactionIDs []string) (int, error) {
	wrote, done := new(bool), 0
	for done < len(transactionIDs) {
		err := q.turnOf(ctx, wrote, func(ctx context.Context) error {
			n, err := q.discardSome(ctx, transactionIDs[done:])
			done += n
			return err
		})
		if err != nil {
			return done, err
		}
	}
	return done, nil
}

// discardSome discards as many of the first transactions as fit one commit, and returns their number.
func (q *Queue) discardSome(ctx context.Context, ids []string) (int, error) {
	st, groups, err := q.readGroups(ctx, ids)
	if err != nil {
		return 0, err
	}

	var batch request
	now, n := time.Now(), 0
	included := map[string]bool{}
	for ; n < len(groups); n++ {
		g := groups[n]
		if problem := q.undiscardable(g); problem != "" {
			return 0, &Error{Code: CodeInvalidTask, Transaction: ids[n], Detail: problem}
		}
		if included[g.id] {
			continue
		}

		rows := slices.Clone(g.rows)
		for i := range rows {
			rows[i].discard()
			rows[i].updated = now
		}
		if !batch.add(rows) {
			break
		}
		included[g.id] = true
	}

	// The new layout makes every process learn of it.
	if _, err := q.commit(ctx, st, change{rows: batch.rows, layout: true, meta: st.cursorsAfter(nil)}); err != nil {
		return 0, err
	}
	return n, nil
}

// undiscardable returns why g cannot be discarded, or "" if it can. g is nil if the queue lacks it.
func (q *Queue) undiscardable(g *group) string {
	has := func(status Status) bool {
		return slices.ContainsFunc(g.rows, func(r queueRow) bool { return r.status == status })
	}
	switch {
	case g == nil:
		return "the queue holds no transaction with this id"
	case has(StatusDone):
		return "it has been applied"
	case has(StatusProcessing) && !g.stamped() && time.Since(g.touched()).Abs() < q.config.Lease:
		return "other software is applying it; stop that, and try again after " + isoTime(g.touched().Add(q.config.Lease))
	}
	return ""
}

// discard makes the row that of a discarded transaction, and notes what it was before.
func (r *queueRow) discard() {
	switch {
	case r.status != StatusFailed:
		r.message = "discarded while " + string(r.status)
	case r.code != string(CodeDiscarded):
		r.message = "failed before: " + r.code
	}
	if r.fingerprint == "" && r.problem == "" && r.payload != redacted {
		r.fingerprint = fingerprint(r.transaction, r.index, r.task)
	}
	r.status, r.code = StatusFailed, string(CodeDiscarded)
	r.payload, r.problem = redacted, ""
}
