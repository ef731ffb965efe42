package sheets

import (
	"fmt"
	"time"
)

// WaitingError says why a queued transaction has no final status yet. It has not failed: a later
// pass continues it.
type WaitingError struct {
	// Transaction is the id of the transaction that waits, and Why the reason.
	Transaction string
	Why         Why
	// Behind is the ID of the earlier transaction that blocks it. Set for WaitingBehind.
	Behind string
	// Until is when a claimed transaction is reconciled, or when an incomplete one fails.
	// Set for WaitingClaimed and WaitingIncomplete.
	Until time.Time
	// Attempt is how many attempts it has used up. Set for WaitingRetry.
	Attempt int
	// Have is how many rows an incomplete transaction has, and Want how many it should have, 0 if
	// that is not known. Set for WaitingIncomplete.
	Have, Want int

	_ struct{}
}

// Why is a reason to wait.
type Why string

// The reasons to wait.
const (
	// WaitingBudget: MaxRuntime or MaxTransactions ended the pass before it.
	WaitingBudget Why = "budget"
	// WaitingBehind: an earlier transaction has to end first.
	WaitingBehind Why = "behind"
	// WaitingIncomplete: some of its rows are missing. They may still come.
	WaitingIncomplete Why = "incomplete"
	// WaitingRetry: its last attempt failed, and a later pass retries it.
	WaitingRetry Why = "retry"
	// WaitingClaimed: other software has marked it as processing, and [Config].Lease has not passed.
	WaitingClaimed Why = "claimed"
)

// Error names the transaction and the reason.
func (e *WaitingError) Error() string {
	text := fmt.Sprintf("sheets: transaction %q waits: ", e.Transaction)
	switch e.Why {
	case WaitingBudget:
		return text + "the pass ended before it"
	case WaitingBehind:
		return text + fmt.Sprintf("held back by transaction %q", e.Behind)
	case WaitingIncomplete:
		return text + fmt.Sprintf("incomplete, %d of %d rows, until %s", e.Have, e.Want, isoTime(e.Until))
	case WaitingRetry:
		return text + fmt.Sprintf("retried later, attempt %d", e.Attempt)
	}
	return text + "claimed until " + isoTime(e.Until)
}

// plan is what a pass does next with each open transaction. It writes fails and reconcile first,
// and then runs those in run.
type plan struct {
	fails     []failing
	reconcile []*group
	run       []*group
	weight    int // of run
	waiting   map[string]error
}

// failing is a group that fails without being run.
type failing struct {
	g    *group
	code Code
	why  string
}

// prepares reports whether something must be written before transactions are run.
func (p *plan) prepares() bool { return len(p.fails)+len(p.reconcile) > 0 }

// planner makes the plan, from the state, the time, and what the pass has done so far. It changes
// nothing.
type planner struct {
	now         time.Time
	lease       time.Duration
	maxAttempts int
	later       map[string]bool // transactions whose attempt failed in this pass
	closed      bool            // the pass may start nothing more
	room        int             // how many transactions may run
	weight      int             // how much one batch holds
}

// plan goes through the open transactions by sequence. The first that stays open and does not run
// now holds back every later one. Those that fail hold back none.
func (d planner) plan(st *state) plan {
	p := plan{waiting: map[string]error{}}
	behind := ""
	for _, g := range st.groups {
		if why := d.decide(&p, st, g, behind); why != nil {
			p.waiting[g.id] = why
			if behind == "" {
				behind = g.id
			}
		}
	}
	return p
}

// decide puts g into the right list of p, or returns why it waits.
func (d planner) decide(p *plan, st *state, g *group, behind string) *WaitingError {
	expires := g.touched().Add(d.lease)
	fresh := d.now.Before(expires) && d.now.Add(d.lease).After(g.touched()) // A time far in the future is a mistake.
	dependency := d.dependency(st, g)
	unapplied := g.all(StatusPending) || g.stamped()
	switch {
	case g.problem != "":
		return p.fail(g, g.code, g.problem)
	case !g.complete() && fresh:
		return &WaitingError{Transaction: g.id, Why: WaitingIncomplete, Have: len(g.rows), Want: g.want(), Until: expires}
	case !g.complete():
		return p.fail(g, CodeInvalidTask, g.haveWant())
	case !unapplied && fresh:
		return &WaitingError{Transaction: g.id, Why: WaitingClaimed, Until: expires}
	case !unapplied:
		p.reconcile = append(p.reconcile, g)
		return nil
	case behind != "":
		return &WaitingError{Transaction: g.id, Why: WaitingBehind, Behind: behind}
	case dependency != "":
		return p.fail(g, CodeDependencyFailed, dependency)
	}
	return d.take(p, g)
}

// fail puts g on the list of those that fail.
func (p *plan) fail(g *group, code Code, why string) *WaitingError {
	p.fails = append(p.fails, failing{g, code, why})
	return nil
}

// take lets a transaction run whose turn it is.
func (d planner) take(p *plan, g *group) *WaitingError {
	taken, weight := len(p.run), g.weight()
	switch {
	case g.attempts() >= d.maxAttempts:
		return p.fail(g, CodeRetryLimitExceeded, fmt.Sprintf("%d attempts", g.attempts()))
	case d.later[g.id]:
		return &WaitingError{Transaction: g.id, Why: WaitingRetry, Attempt: g.attempts()}
	case d.closed, taken >= d.room, taken > 0 && p.weight+weight > d.weight:
		return &WaitingError{Transaction: g.id, Why: WaitingBudget}
	}
	p.run, p.weight = append(p.run, g), p.weight+weight
	return nil
}

// dependency returns why g must fail because of the transaction that it depends on, or "" if it
// need not.
func (d planner) dependency(st *state, g *group) string {
	on := g.rows[0].dependsOn
	if on == "" {
		return ""
	}
	facts := st.index.transaction(on)
	switch {
	case len(facts) == 0:
		return "the transaction it depends on is not in the queue"
	case verdictOf(facts).Status == StatusFailed:
		return "the transaction it depends on failed"
	case verdictOf(facts).Status != StatusDone && facts[0].sequence >= g.sequence():
		return "the transaction it depends on comes later"
	}
	return ""
}
