package sheets

import (
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/goferry/goferry/backends/sheets/internal/grid"
	"github.com/goferry/goferry/failure"
)

// State sums up a queue in a word.
type State string

// The states. If several apply, the queue is in the first of them.
const (
	StateFailed     State = "failed"     // a transaction failed
	StateRecovering State = "recovering" // other software has marked one as processing
	StatePending    State = "pending"    // one waits to be applied
	StateProcessed  State = "processed"  // all are done or discarded
	StateIdle       State = "idle"       // there are none
)

// QueueStatus is the result of [Queue.ReadTaskQueueStatus]. It holds no payloads and no key values.
type QueueStatus struct {
	State State
	// Pending, Processing, Done and Failed count transactions. Those that [Queue.Cleanup] removed
	// are not included.
	Pending, Processing, Done, Failed int
	// Discarded counts those abandoned with [Queue.Discard]. Failed does not include them.
	Discarded int
	// OldestPending is when the transaction that has waited longest was enqueued. It is zero if
	// none waits.
	OldestPending time.Time
	// RecentFailures are the last ten transactions that failed, newest first.
	RecentFailures []Failure
	// Tampered counts the detected edits of internal sheets. Holes counts sequences whose rows are
	// missing although no cleanup removed them.
	Tampered, Holes int64
	// Quarantined counts rows without a readable transaction id. They are left alone.
	Quarantined int
	// Waiting counts the transactions that have not ended.
	Waiting int
	// Cells is how many of the spreadsheet's cells are in use, blank ones included. It may be a minute old.
	Cells int
	// Warning says what to do once half of the cells are in use. Until then it is empty. No read tells whether a file
	// may have 20,000,000 cells or the earlier limit of 10,000,000, so that is assumed until the file has more.
	Warning string
}

// Failure is a transaction that failed, and why.
type Failure struct {
	TransactionID string
	Sequence      int64
	Code          Code
}

// ReadTaskQueueStatus counts what is in the queue. The result includes everything that any process
// had written when it was called. It writes nothing.
func (q *Queue) ReadTaskQueueStatus(ctx context.Context) (QueueStatus, error) {
	st, err := q.readWhole(ctx, q.clock.Add(1))
	if err != nil {
		return QueueStatus{}, err
	}
	q.mu.Lock()
	s := QueueStatus{Tampered: st.fence.Tampered + q.edited, Quarantined: st.index.quarantined()}
	q.mu.Unlock()
	sequences := int64(0)
	st.index.each(func(id string, facts []taskFact) {
		s.count(id, facts)
		for _, fact := range facts {
			if fact.sequence > st.fence.RemovedSequence {
				sequences++
			}
		}
	})
	s.Holes = max(0, st.counter-st.fence.RemovedSequence-sequences)
	s.Waiting = len(st.groups)
	for _, g := range st.groups {
		if s.OldestPending.IsZero() || g.rows[0].created.Before(s.OldestPending) {
			s.OldestPending = g.rows[0].created
		}
	}
	slices.SortFunc(s.RecentFailures, func(a, b Failure) int { return int(b.Sequence - a.Sequence) })
	s.RecentFailures = s.RecentFailures[:min(10, len(s.RecentFailures))]
	s.State = s.state()
	if s.Cells, err = q.size.cells(ctx, q.client); err != nil {
		return QueueStatus{}, errorOf(err)
	}
	limit := grid.CellLimit(s.Cells)
	if s.Cells >= limit/2 {
		s.Warning = fmt.Sprintf("the spreadsheet is %d%% full, and writes stop at 100%%; clean up (Config.Cleanup, sheetsq cleanup), "+
			"shorten the retention, or delete unused rows and columns", s.Cells/(limit/100))
	}
	return s, nil
}

// gauge caches the size of the spreadsheet, so that polling the status costs little quota.
type gauge struct {
	lock  *semaphore.Weighted
	count int       // guarded by lock
	taken time.Time // guarded by lock
}

func (g *gauge) cells(ctx context.Context, client *grid.Client) (_ int, err error) {
	defer failure.Recover(&err) // In the user's HTTP client.
	ctx, cancel := patient(ctx)
	defer cancel()
	if err := g.lock.Acquire(ctx, 1); err != nil {
		return 0, client.Interrupted(err)
	}
	defer g.lock.Release(1)
	if time.Since(g.taken) >= time.Minute {
		view, err := client.Tabs(ctx)
		if err != nil {
			return 0, err
		}
		g.count, g.taken = view.Cells(), time.Now()
	}
	return g.count, nil
}

// count adds one transaction.
func (s *QueueStatus) count(id string, facts []taskFact) {
	processing := slices.ContainsFunc(facts, func(f taskFact) bool { return f.status == StatusProcessing })
	switch v := verdictOf(facts); {
	case v.Status == StatusDone:
		s.Done++
	case v.Code == CodeDiscarded:
		s.Discarded++
	case v.Status == StatusFailed:
		s.Failed++
		s.RecentFailures = append(s.RecentFailures, Failure{id, facts[0].sequence, v.Code})
	case processing:
		s.Processing++
	default:
		s.Pending++
	}
}

func (s *QueueStatus) state() State {
	switch {
	case s.Failed > 0:
		return StateFailed
	case s.Processing > 0:
		return StateRecovering
	case s.Pending > 0:
		return StatePending
	case s.Done+s.Discarded > 0:
		return StateProcessed
	}
	return StateIdle
}
