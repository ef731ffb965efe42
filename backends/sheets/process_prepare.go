package sheets

import (
	"context"
	"slices"
	"time"

	"github.com/goferry/goferry/backends/sheets/internal/fence"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// prepare writes everything that must stand in the queue before transactions are run: failures and
// the results of reconciliation. What does not fit one request is left for the next call.
func (p *passing) prepare(ctx context.Context, st *state, d plan) error {
	reconciled, err := p.reconcile(ctx, st, d.reconcile)
	if err != nil {
		return err
	}
	now := time.Now()
	var fits request
	failed, recovered, tampered := 0, 0, int64(len(st.duplicates))
	for _, duplicate := range st.duplicates {
		fits.add((&group{rows: []queueRow{duplicate}}).set(now, StatusFailed, string(CodeDuplicateTask), "its task is done in another row"))
	}
	for _, f := range d.fails {
		if fits.add(f.g.set(now, StatusFailed, string(f.code), f.why)) {
			failed++
			if f.code == CodeInvalidTask || f.code == CodeDuplicateTask {
				tampered++ // Only an edit makes such a group.
			}
		}
	}
	for _, g := range d.reconcile {
		if fits.add(reconciled[g.id]) {
			recovered++
		}
	}
	_, err = p.commit(ctx, st, change{rows: fits.rows, edit: func(s *fence.State) { s.Tampered += tampered }})
	if err == nil {
		p.progress.Failed += failed
		p.progress.Recovered += recovered
	}
	return err
}

// request collects rows of the queue until one request is full.
type request struct {
	rows   []queueRow
	weight int
}

// add reports whether the rows fit. The first ones always do.
func (r *request) add(rows []queueRow) bool {
	r.weight += (&group{rows: rows}).weight()
	if len(r.rows) > 0 && r.weight >= maxRequest-overhead {
		return false
	}
	r.rows = append(r.rows, rows...)
	return true
}

// reconcile compares groups with the tables, because another kind of writer, or a person, left them
// between their claim and their end. It returns their rows with the status that follows.
func (p *passing) reconcile(ctx context.Context, st *state, groups []*group) (map[string][]queueRow, error) {
	if len(groups) == 0 {
		return nil, nil
	}
	tables, err := p.wholeTables(ctx, st, grid.Values, p.refs(st.meta, groups))
	if err != nil {
		return nil, err
	}
	now, rows := time.Now(), map[string][]queueRow{}
	for _, g := range groups {
		found := ambiguous
		if whole(tables, g) {
			found = g.reconcile(func(at target) (Row, bool) { return tables[at.sheet].current(at.key) })
		}
		switch {
		case found == applied:
			rows[g.id] = g.set(now, StatusDone, "", "")
		case found == notApplied && g.attempts() < p.config.MaxAttempts:
			rows[g.id] = g.set(now, StatusPending, "", "")
		case found == notApplied:
			rows[g.id] = g.set(now, StatusFailed, string(CodeRetryLimitExceeded), "recovered without an effect")
		default:
			rows[g.id] = g.set(now, StatusFailed, string(CodePartialApply), "the tables do not show whether it was applied")
		}
	}
	return rows, nil
}

// whole reports whether the tables of a group are there and safe to compare with.
func whole(tables map[string]*table, g *group) bool {
	return !slices.ContainsFunc(g.rows, func(r queueRow) bool {
		t := tables[r.task.Sheet]
		return t == nil || t.drift != "" || t.keyHeader != r.task.KeyHeader
	})
}
