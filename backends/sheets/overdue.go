package sheets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"
)

// overdue is the row of the meta sheet that counts the starts of the first open transaction, once that
// has been pending for [Config].Lease. A process that dies records no attempt, so without the count a
// transaction that kills its processor would block the queue for ever. Counting in advance takes a
// write, which is why it is not done for transactions that are on time.
type overdue struct {
	// Sequence and Touched identify the transaction. A recorded attempt or a Reset starts a new count.
	Sequence int64 `json:"sequence"`
	Touched  int64 `json:"touched"`
	// Periods is how many leases have passed in which the transaction was started and did not end.
	Periods int `json:"periods"`
	// Began is the Unix time of the first start in the current period. Further starts in it are not
	// counted, so processes that compete for a transaction do not use up its attempts.
	Began int64 `json:"began"`
}

// overdueOf returns the count of g, and whether it has been started while overdue.
func overdueOf(meta *metaSheet, g *group) (count overdue, started bool) {
	first := overdue{Sequence: g.sequence(), Touched: g.touched().Unix()}
	_, invalid := meta.load(overdueKey, &count)
	if invalid != nil || count.Sequence != first.Sequence || count.Touched != first.Touched {
		return first, false
	}
	return count, true
}

// start runs groups, or first does the step that an overdue one needs.
func (p *passing) start(ctx context.Context, st *state, groups []*group) error {
	head := groups[0]
	if time.Since(head.touched()) < p.config.Lease {
		return p.run(ctx, st, groups)
	}

	count, started := overdueOf(st.meta, head)
	if started && (count.Periods > 0 || !p.counted) {
		groups = groups[:1] // The cause may be another transaction of the batch.
		p.batch = 1
	}
	periodRuns := started && time.Since(time.Unix(count.Began, 0)) < p.config.Lease
	if p.counted || periodRuns {
		return p.runOverdue(ctx, st, groups, started)
	}

	if started {
		count.Periods++
	}
	if count.Periods > p.config.MaxAttempts { // It did not run alone at the start of the first period.
		return p.end(ctx, st, head, CodeRetryLimitExceeded, "it was started again and again, and no process lived to finish it")
	}

	count.Began = time.Now().Unix()
	_, err := p.commit(ctx, st, change{meta: map[string]string{overdueKey: jsonText(count)}})
	if errors.Is(err, &Error{Code: CodeTooLarge}) {
		err = nil // A full spreadsheet has no room for the row, but may have room for the transaction.
	}
	p.counted = err == nil
	return err
}

// runOverdue runs groups. It withdraws the count if the spreadsheet is full, because that is not the
// fault of a transaction.
func (p *passing) runOverdue(ctx context.Context, st *state, groups []*group, started bool) error {
	err := p.run(ctx, st, groups)
	if !started || !errors.Is(err, &Error{Code: CodeTooLarge}) {
		return err
	}

	if now, unread := p.read(ctx); unread == nil {
		_, _ = p.commit(ctx, now, change{meta: map[string]string{overdueKey: jsonText(overdue{})}}) // The next pass tries again.
	}
	return err
}

// head reports the first open transaction if it is overdue, because all later ones wait for it.
func (e *examination) head(rows []queueRow) {
	groups, _ := groupRows(rows)
	var open []*group
	for _, g := range groups {
		if g.open() && g.rows[0].problem == "" { // A malformed row has its own finding.
			open = append(open, g)
		}
	}
	if len(open) == 0 {
		return
	}

	g := open[0]
	since := g.rows[0].created
	if g.all(StatusPending) && g.attempts() == 0 {
		since = g.touched() // It may have been reset.
	}
	if time.Since(since).Abs() < e.queue.config.Lease {
		return
	}

	why := "no process has finished it: none runs the queue, writes keep failing, or it stops each process that starts it"
	switch {
	case !g.complete():
		why = "it is " + g.haveWant()
	case !g.all(StatusPending) && !g.stamped():
		why = "other software has marked it as processing"
	case g.attempts() > 0:
		why = fmt.Sprintf("attempt %d failed: %s", g.attempts(), g.rows[0].message)
	}
	e.find(queueTitle, g.firstRow(),
		fmt.Sprintf("transaction %q has been open since %s, with %d behind it; %s", g.id, cmp.Or(isoTime(since), "an unknown time"), len(open)-1, why),
		"run the queue (sheetsq process), or remove the transaction with Discard (sheetsq discard)")
}
