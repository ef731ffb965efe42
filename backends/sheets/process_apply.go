package sheets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// run applies groups to the tables in memory, in their order, and writes the tables and the
// verdicts in one batch.
func (p *passing) run(ctx context.Context, st *state, groups []*group) error {
	st, tables, err := p.needTables(ctx, st, p.refs(st.meta, groups))
	if err != nil {
		return err
	}
	ch, failed := applyGroups(st.meta, tables, groups)
	_, err = p.commit(ctx, st, ch)
	if batchFailed(err) {
		return p.refused(ctx, groups, errorOf(err))
	}
	if err != nil {
		return err
	}
	p.batch = min(p.limit, max(p.batch, 2*len(groups)))
	p.room -= len(groups)
	p.progress.Done += len(groups) - failed
	p.progress.Failed += failed
	return nil
}

// applyGroups applies groups to the tables in memory. It returns the change that writes what came
// of it, and how many groups failed.
func applyGroups(meta *metaSheet, tables map[string]*table, groups []*group) (change, int) {
	now := time.Now()
	ch := change{}
	touched := map[string]*table{}
	failed := map[string]bool{}
	for _, g := range groups {
		failure := mapped(meta, g)
		switch {
		case failed[g.rows[0].dependsOn]:
			failure = &Error{Code: CodeDependencyFailed, Task: g.rows[0].task.ID, Detail: "the transaction it depends on failed"}
		case failure == nil:
			failure = applyGroup(tables, g)
		}
		if failure != nil {
			failed[g.id] = true
			ch.rows = append(ch.rows, g.tried(now, StatusFailed, string(failure.Code), failure.message())...)
			continue
		}
		ch.rows = append(ch.rows, g.tried(now, StatusDone, "", "")...)
		for _, r := range g.rows {
			touched[r.task.Sheet] = tables[r.task.Sheet]
		}
	}
	ch.tables = slices.Collect(maps.Values(touched))
	return ch, len(failed)
}

// mapped returns an error if the meta sheet has a broken mapping for a table of the group.
func mapped(meta *metaSheet, g *group) *Error {
	for _, r := range g.rows {
		if _, err := meta.mapping(r.task.Sheet); err != nil {
			err.Task = r.task.ID
			return err
		}
	}
	return nil
}

// message returns what may stand in the queue about a failure: the id of the task and words of this
// package, but nothing from a payload.
func (e *Error) message() string {
	return fmt.Sprintf("task %q: %s", e.Task, e.Detail)
}

// refused deals with a batch that the service does not accept. Later batches get half as many
// groups, until one group is alone and must be the cause: that one fails. An outage is not the
// fault of any group, even if it lets small writes through.
func (p *passing) refused(ctx context.Context, groups []*group, cause *Error) error {
	if len(groups) > 1 {
		p.batch = len(groups) / 2
		return nil
	}

	failure, known := errors.AsType[*grid.Failure](cause)
	if known && !failure.MayBeRefusal() {
		return cause
	}

	st, err := p.load(ctx)
	if err != nil {
		return err
	}
	g := st.group(groups[0].id)
	if g == nil {
		return nil // Another process ended it.
	}
	refs := p.refs(st.meta, []*group{g})
	view, err := p.tabs(ctx, titles(refs)...)
	if err != nil {
		return err
	}
	for _, ref := range refs {
		switch tab := view.Tabs[ref.title]; {
		case tab == nil:
			return p.end(ctx, st, g, CodeSheetNotFound, "the table's sheet is gone")
		case tab.Protected:
			return p.end(ctx, st, g, CodeSheetProtected, "a range of the table's sheet is protected")
		}
	}

	why := "the service refused its batch"
	if known {
		why += ": " + cmp.Or(failure.Cause, failure.Error())
	}
	return p.release(ctx, st, g, CodeInternalError, why)
}
