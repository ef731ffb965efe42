package sheets

import (
	"cmp"
	"context"
	"slices"
	"time"

	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets/internal/fence"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// CleanupOptions select what [Queue.Cleanup] removes.
type CleanupOptions struct {
	// MinRetention is how long a transaction is kept after it ends, and so how long a duplicate of
	// it is detected. At least 24 hours. Default 7 days.
	MinRetention time.Duration
	// RedactFailedAfter is how long a failed transaction keeps its payloads. Default MinRetention.
	RedactFailedAfter time.Duration
	_                 struct{}
}

const invalidCleanup = "MinRetention is less than 24 hours, or RedactFailedAfter negative"

func (o CleanupOptions) valid() bool {
	return cmp.Or(o.MinRetention, defaultRetention) >= minRetention && o.RedactFailedAfter >= 0
}

// Cleaned counts the rows that a cleanup removed and redacted.
type Cleaned struct{ Removed, Redacted int }

const (
	defaultRetention = 7 * 24 * time.Hour
	minRetention     = 24 * time.Hour
)

// maxDeletes is how many runs of rows one commit removes. It is a third of what fits a request.
const maxDeletes = 5_000

// Cleanup removes the rows of transactions whose retention has expired, and redacts the payloads of
// failed ones. It keeps a transaction that an open one depends on, and sequences are never reused.
// It may take several commits; after an error it returns the counts so far. The error has
// [CodeConfiguration] if MinRetention is below 24 hours or RedactFailedAfter is negative.
func (q *Queue) Cleanup(ctx context.Context, opts CleanupOptions) (Cleaned, error) {
	if opts.MinRetention == 0 {
		opts.MinRetention = defaultRetention
	}
	if opts.RedactFailedAfter == 0 {
		opts.RedactFailedAfter = opts.MinRetention
	}
	if !opts.valid() {
		return Cleaned{}, &Error{Code: CodeConfiguration, Detail: invalidCleanup}
	}
	var total Cleaned
	for more := true; more; {
		err := q.turn(ctx, func(ctx context.Context) (err error) {
			more, err = q.cleanup(ctx, opts, &total)
			return err
		})
		if err != nil {
			return total, err
		}
	}
	return total, nil
}

// cleanup redacts everything that is due, and removes what one commit may. It reports whether there
// is more to remove.
func (q *Queue) cleanup(ctx context.Context, opts CleanupOptions, total *Cleaned) (more bool, err error) {
	st, rows, err := q.allRows(ctx)
	if err != nil {
		return false, err
	}
	now := time.Now()
	remove, redact := opts.choose(rows, now)
	if st, err = q.rewrite(ctx, st, redact, func(n int) { total.Redacted += n }); err != nil {
		return false, err
	}
	rows, more = deletable(remove)
	if len(rows) == 0 {
		return false, nil
	}
	if _, err = q.commit(ctx, st, removal(st, rows, now)); err != nil {
		return false, err
	}
	total.Removed += len(rows)
	return more, nil
}

// rewrite writes changed rows of the queue, in as many commits as they need. After each it calls
// written with the number of its rows.
func (q *Queue) rewrite(ctx context.Context, st *state, rows []queueRow, written func(int)) (*state, error) {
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
		written(n)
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
		switch {
		case g.open():
		case age >= o.MinRetention && !needed[g.id]:
			remove = append(remove, g)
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
			count(f, r.status, -1)
			f.RemovedSequence = max(f.RemovedSequence, r.sequence)
			if int64(r.at) < head {
				f.Head--
			}
		}
		f.Tail -= int64(len(rows))
		f.RemovedAt = isoTime(now)
	}}
}
