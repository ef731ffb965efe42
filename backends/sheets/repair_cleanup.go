package sheets

import (
	"cmp"
	"context"
	"slices"
	"time"

	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets/internal/fence"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
	"github.com/goferry/goferry/schedule"
)

// CleanupOptions select what [Queue.Cleanup] removes.
type CleanupOptions struct {
	// MinRetention is how long a transaction is kept after it ends, and so how long a duplicate of
	// it is detected. At least 24 hours. Default 7 days, or the stored retention if that is longer:
	// see [Config].Cleanup.
	MinRetention time.Duration
	// RedactFailedAfter is how long a failed transaction keeps its payloads. Default MinRetention.
	RedactFailedAfter time.Duration
	// DiscardConflictsAfter is how long a transaction that failed with [CodeConflict] is kept for
	// [Queue.Reset]. A cleanup then discards it, and removes it MinRetention after it failed. Set it if
	// callers handle their own conflicts. Default 0: it is kept until [Queue.Discard].
	DiscardConflictsAfter time.Duration
	_                     struct{}
}

const invalidCleanup = "MinRetention is less than 24 hours, or RedactFailedAfter or DiscardConflictsAfter negative"

func (o CleanupOptions) valid() bool {
	return cmp.Or(o.MinRetention, defaultRetention) >= minRetention && o.RedactFailedAfter >= 0 && o.DiscardConflictsAfter >= 0
}

// Cleaned counts the rows that a cleanup removed and redacted. Discarded rows count as redacted.
type Cleaned struct{ Removed, Redacted int }

const (
	defaultRetention = 7 * 24 * time.Hour
	minRetention     = 24 * time.Hour
)

// maxDeletes is how many runs of rows one commit removes. It is a third of what fits a request.
const maxDeletes = 5_000

// Cleanup removes the rows of transactions whose retention has expired, and redacts the payloads of
// failed ones. It keeps those until they are discarded, and any that an open transaction depends on.
// Sequences are never reused. Writers need not wait while it reads the queue.
// It may take several commits; after an error it returns the counts so far. The error has
// [CodeConfiguration] if MinRetention is below 24 hours or the stored retention, or if another duration is negative.
func (q *Queue) Cleanup(ctx context.Context, opts CleanupOptions) (Cleaned, error) {
	if !opts.valid() {
		return Cleaned{}, &Error{Code: CodeConfiguration, Detail: invalidCleanup}
	}
	if opts.MinRetention != 0 {
		if err := q.checkRetention(ctx, opts.MinRetention); err != nil {
			return Cleaned{}, err
		}
	}
	return q.cleanup(ctx, opts, q.turnOf)
}

func (q *Queue) cleanup(ctx context.Context, opts CleanupOptions, turn turnFunc) (Cleaned, error) {
	c := &cleaning{queue: q, opts: opts, turn: turn, redacted: map[string]bool{}}
	for more := true; more; {
		var err error
		if more, err = schedule.Retry(ctx, rescans, c.round); err != nil {
			return c.total, errorAfter(q.explainEnd(ctx, err), c.wrote)
		}
	}
	return c.total, nil
}

// rescans bounds how often a cleanup starts over because rows have moved.
var rescans = schedule.WhileFailure(schedule.Recurs(10), (*Error).overtaken)

// cleaning is one call of [Queue.Cleanup].
type cleaning struct {
	queue    *Queue
	opts     CleanupOptions
	turn     turnFunc
	total    Cleaned
	wrote    bool
	redacted map[string]bool // by task ID
	// unannounced says that rows were discarded, which other processes learn only from a new layout.
	unannounced bool
}

// round redacts everything that is due, and removes what one commit may. It reports whether there is
// more to remove. It reads the queue before it takes the turn, so that writers need not wait.
func (c *cleaning) round(ctx context.Context) (more bool, err error) {
	q := c.queue
	read, rows, err := q.allRows(ctx)
	if err != nil {
		return false, errorOf(err)
	}
	layout, moved := q.layoutOf(read), false
	err = c.turn(ctx, &c.wrote, func(ctx context.Context) error {
		st, err := q.read(ctx)
		if moved = err == nil && q.layoutOf(st) != layout; moved || err != nil {
			return err
		}
		newer := slices.DeleteFunc(slices.Clone(st.rows), func(r queueRow) bool { return r.at <= read.tail || r.status.terminal() })
		more, err = c.apply(ctx, st, slices.Concat(rows, newer), read.head())
		return err
	})
	if moved && err == nil {
		err = errorOf(errMoved)
	}
	return more, err
}

// layoutOf returns a number that changes when rows of the queue move, also by people's edits.
func (q *Queue) layoutOf(st *state) int64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	return generation(st.fence) + q.edited
}

// apply does the writes of a round. The rows above head had ended when they were read.
func (c *cleaning) apply(ctx context.Context, st *state, rows []queueRow, head int) (more bool, err error) {
	retention, invalid := st.meta.retention()
	if invalid != nil {
		return false, invalid
	}

	now := time.Now()
	remove, redact := c.opts.withDefaults(retention).choose(rows, now)
	removed, more := deletable(remove)
	record := newCleanupRecord(st.fence, rows, head, removed, redact)

	redact = slices.DeleteFunc(redact, func(r queueRow) bool { return c.redacted[r.task.ID] })
	// The commit counts rows by the status that the index has. Their codes may change, so it gets the old ones.
	due := map[int]bool{}
	for _, r := range redact {
		due[r.at] = true
	}
	st.index.learn(st.fence.Number, st.tail+1, slices.DeleteFunc(slices.Clone(rows), func(r queueRow) bool { return !due[r.at] }))
	st, err = c.queue.rewrite(ctx, st, redact, func(written []queueRow) {
		for _, r := range written {
			c.redacted[r.task.ID] = true
			c.unannounced = c.unannounced || r.code == string(CodeDiscarded)
		}
		c.total.Redacted += len(written)
	})
	if err != nil || len(removed) == 0 && !c.unannounced {
		return false, err
	}

	ch := change{layout: true}
	if len(removed) > 0 {
		ch = removal(st, removed, now)
	}
	ch.meta, ch.sendOnce = st.cursorsAfter(removed), true
	ch.meta[cleanupKey] = jsonText(record)
	if _, err = c.queue.commit(ctx, st, ch); err != nil {
		return false, err
	}
	c.unannounced = false
	c.total.Removed += len(removed)
	return more, nil
}

// rewrite writes changed rows of the queue, in as many commits as they need. After each it calls
// written with its rows.
func (q *Queue) rewrite(ctx context.Context, st *state, rows []queueRow, written func([]queueRow)) (*state, error) {
	for len(rows) > 0 {
		var fits request
		n := 0
		for n < len(rows) && fits.add(rows[n:n+1]) {
			n++
		}
		var err error
		if st, err = q.commit(ctx, st, change{rows: fits.rows}); err != nil {
			return nil, err
		}
		written(rows[:n])
		rows = rows[n:]
	}
	return st, nil
}

// deletable returns the rows of as many groups as one commit may remove, and whether that leaves
// some. A group is never removed in parts, because the rest would be taken for a transaction.
func deletable(groups []*group) (rows []queueRow, more bool) {
	deletes, last := 0, 0
	for _, g := range groups {
		for _, r := range g.rows {
			if r.at != last+1 {
				deletes++
			}
			last = r.at
		}
		if deletes > maxDeletes && len(rows) > 0 {
			return rows, true
		}
		rows = append(rows, g.rows...)
	}
	return rows, false
}

// choose returns the groups to remove, and redacted copies of those that stay without their
// payloads.
func (o CleanupOptions) choose(rows []queueRow, now time.Time) (remove []*group, redact []queueRow) {
	groups, _ := groupRows(rows)
	needed := map[string]bool{}
	for _, g := range groups {
		if g.open() {
			needed[g.rows[0].dependsOn] = true
		}
	}
	for _, g := range groups {
		age := now.Sub(g.touched())
		expired := o.DiscardConflictsAfter > 0 && age >= o.DiscardConflictsAfter && g.conflicted()
		handled := expired || !slices.ContainsFunc(g.rows, queueRow.unhandled)
		switch {
		case g.open():
		case age >= o.MinRetention && !needed[g.id] && handled:
			remove = append(remove, g)
		case expired:
			for _, r := range g.rows {
				r.discard()
				redact = append(redact, r)
			}
		default:
			for _, r := range g.rows {
				// This package redacts what is done at once, but other kinds of writers do not.
				if r.payload != redacted && (r.status == StatusDone || age >= o.RedactFailedAfter) {
					r.payload, r.problem = redacted, ""
					redact = append(redact, r)
				}
			}
		}
	}
	return remove, redact
}

// conflicted reports whether the transaction has failed with a conflict.
func (g *group) conflicted() bool {
	return !slices.ContainsFunc(g.rows, func(r queueRow) bool { return r.status != StatusFailed || r.code != string(CodeConflict) })
}

// unhandled reports whether the row has failed and was not discarded.
func (r queueRow) unhandled() bool {
	return r.status == StatusFailed && r.code != string(CodeDiscarded)
}

// removal returns the change that deletes rows. It does so from the bottom up, because each
// deletion moves the rows below it.
func removal(st *state, rows []queueRow, now time.Time) change {
	slices.SortFunc(rows, func(a, b queueRow) int { return b.at - a.at })
	var requests []*sheetsv4.Request
	if len(rows) > 0 && rows[0].at == st.gridRows {
		requests = append(requests, grid.AddRows(st.queueID, 1))
	}
	for i := 0; i < len(rows); {
		last, first := rows[i].at, rows[i].at
		for i++; i < len(rows) && rows[i].at == first-1; i++ {
			first--
		}
		requests = append(requests, grid.DeleteRows(st.queueID, first, last))
	}
	return change{requests: requests, layout: true, edit: func(f *fence.State) {
		head := f.Head
		for _, r := range rows {
			addToCount(f, r.status, -1)
			f.RemovedSequence = max(f.RemovedSequence, r.sequence)
			if int64(r.at) < head {
				f.Head--
			}
		}
		f.Tail -= int64(len(rows))
		f.RemovedAt = isoTime(now)
	}}
}
