package sheets

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/goferry/goferry/backends/sheets/internal/fence"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// refs returns what groups need of the tables. It leaves out tables that are not set up.
func (q *Queue) refs(meta *metaSheet, groups []*group) []tableRef {
	byName := map[string]*tableRef{}
	for _, g := range groups {
		for _, r := range g.rows {
			name := r.task.Sheet
			if _, known := byName[name]; !known {
				byName[name] = nil
				if sheets, err := meta.mapping(name); err == nil && sheets != nil {
					byName[name] = &tableRef{name: name, title: sheets.Canonical, keyHeader: cmp.Or(q.keyHeader(*sheets), r.task.KeyHeader)}
				}
			}
			if ref := byName[name]; ref != nil {
				ref.keys = append(ref.keys, r.task.KeyValue)
			}
		}
	}
	var refs []tableRef
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		if ref := byName[name]; ref != nil {
			slices.Sort(ref.keys)
			ref.keys = slices.Compact(ref.keys)
			refs = append(refs, *ref)
		}
	}
	return refs
}

// keyHeader returns the header of the key column of a table. If another kind of writer set the
// table up it is the configured one, or "".
func (q *Queue) keyHeader(sheets sheetMapping) string {
	return cmp.Or(sheets.Key, q.config.table(sheets.Logical).Key)
}

// needTables returns the rows of tables that refs name, as the commit of st left them, and st with
// what it has learned of them. It reads those that st does not have. A table whose sheet is gone is
// left out.
func (q *Queue) needTables(ctx context.Context, st *state, refs []tableRef) (*state, map[string]*table, error) {
	tables := map[string]*table{}
	// Two reads if nothing is known of a table: one for the header and one for the columns. More are
	// needed only if somebody edits it.
	for range 5 {
		var missing []tableRef
		for _, ref := range refs {
			switch t := st.tables[ref.name]; {
			case t != nil && t.shows(ref):
				tables[ref.name] = t.clone() // Applying groups changes it, and others have st too.
			case tables[ref.name] != nil:
			case q.knownLarge(ref.title):
				var err error
				st, tables[ref.name], err = q.fetchAt(ctx, st, &rowFetch{ref: ref, neighbours: true, columns: []string{}, mayWrite: true})
				if err != nil {
					return nil, nil, err
				}
			default:
				missing = append(missing, ref)
			}
		}
		if len(missing) == 0 {
			return st, tables, nil
		}
		next := *st
		view, err := q.readAt(ctx, st, next.ask(missing))
		if grid.Rejected(err) {
			left, err := q.existing(ctx, missing)
			if err != nil {
				return nil, nil, err
			}
			refs = slices.DeleteFunc(slices.Clone(refs), func(ref tableRef) bool {
				return slices.ContainsFunc(missing, ref.same) && !slices.ContainsFunc(left, ref.same)
			})
			next.places = nil // Or somebody has removed rows, and a range is beyond the end.
			st = &next
			continue
		}
		if err != nil {
			return nil, nil, err
		}
		next.look(view, missing)
		q.keep(&next)
		st = &next
	}
	return nil, nil, errMoved
}

// readAt reads ranges as the commit of st left them. It returns errMoved if there is a newer one.
func (q *Queue) readAt(ctx context.Context, st *state, ranges []string) (*grid.View, error) {
	return q.readAtIn(ctx, st, grid.Values, ranges)
}

func (q *Queue) readAtIn(ctx context.Context, st *state, detail grid.Detail, ranges []string) (*grid.View, error) {
	view, err := q.client.ReadIn(ctx, detail, append([]string{fence.Range()}, ranges...)...)
	if err != nil {
		return nil, err
	}
	f, err := q.fence.Decode(view)
	if err != nil {
		return nil, err
	}
	if f.Number != st.fence.Number || f.Token != st.fence.Token {
		q.outdate(st)
		return nil, errMoved
	}
	return view, nil
}

// existing returns the tables whose sheets are still there.
func (q *Queue) existing(ctx context.Context, refs []tableRef) ([]tableRef, error) {
	view, err := q.tabs(ctx, titles(refs)...)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(slices.Clone(refs), func(ref tableRef) bool { return view.Tabs[ref.title] == nil }), nil
}

func titles(refs []tableRef) []string {
	var all []string
	for _, ref := range refs {
		all = append(all, ref.title)
	}
	return all
}

// wholeTables reads the given tables with all their fields. A table whose sheet is gone is left
// out.
func (q *Queue) wholeTables(ctx context.Context, st *state, detail grid.Detail, refs []tableRef) (map[string]*table, error) {
	needsPages := func(ref tableRef) bool { return q.client.Height(ref.title) > ref.unpagedRows() }
	if slices.ContainsFunc(refs, needsPages) {
		return q.pagedTables(ctx, st, detail, refs)
	}

	var ranges []string
	for _, ref := range refs {
		ranges = append(ranges, grid.RowSpan(ref.title, 1, ref.unpagedRows()))
	}
	view, err := q.readAtIn(ctx, st, detail, ranges)
	if grid.Rejected(err) {
		left, err := q.existing(ctx, refs)
		switch {
		case err != nil:
			return nil, err
		case len(left) == len(refs):
			return nil, errMoved
		}
		return q.wholeTables(ctx, st, detail, left)
	}
	if err != nil {
		return nil, err
	}
	tables := map[string]*table{}
	for _, ref := range refs {
		tab := view.Tabs[ref.title]
		if tab != nil && tab.Rows > ref.unpagedRows() {
			return q.pagedTables(ctx, st, detail, refs)
		}
		if tab != nil {
			tables[ref.name] = newTable(ref, tab)
		}
	}
	return tables, nil
}
