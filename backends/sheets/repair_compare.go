package sheets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/goferry/goferry/backends/sheets/internal/coltype"
	"github.com/goferry/goferry/backends/sheets/internal/fence"
)

// maxRowFindings is how many rows of one visible sheet are listed.
const maxRowFindings = 20

// compare reports where a visible sheet differs from its table. Rows that only wait for a sync are
// no finding. pair has what the examination has read already.
func (e *examination) compare(ctx context.Context, sheets sheetMapping, key string, pair sheetPair) (err error) {
	if queue := e.tabs.Tabs[queueTitle]; queue == nil || queue.Cols < len(queueHeader) || e.tabs.Tabs[fence.Title] == nil {
		return nil
	}
	title := sheets.shown(e.tabs).Title
	if slices.ContainsFunc([]string{title, sheets.Canonical, queueTitle}, e.queue.needsPages) {
		pair, err = e.completePair(ctx, pair, sheets, title)
	} else {
		pair, err = e.readPair(ctx, sheets, title)
	}
	if err != nil || pair.visible == nil {
		return err
	}
	visible := newTable(tableRef{keyHeader: key, visible: true}, pair.visible)
	if drift, ok := errors.AsType[*Error](usable(visible.tab, key, sheets.Columns...)); ok {
		e.find(title, drift.Row, drift.Detail, headerCure(drift, visible.tab, key, sheets.Columns))
		return nil
	}
	if drift := visibleDrift(visible.tab, sheets.Columns); drift != "" {
		e.find(title, 1, drift, "restore the header, or the next sync adds the column again")
		return nil
	}
	var state projectionState
	var policy EditPolicy
	meta := pair.meta
	_, badState := meta.load(stateKey+sheets.Logical, &state)
	_, badPolicy := meta.load(editsKey+sheets.Logical, &policy)
	_, badTypes := meta.load(typesKey+sheets.Logical, &visible.types)
	canonical, before := newTable(tableRef{keyHeader: key}, pair.canonical), len(e.findings)
	if problem := importSizeProblem(visible.tab); problem != "" && policy.imports() {
		e.find(title, 0, problem, importSizeCure)
	}
	e.misreadings(canonical, visible)
	e.types(canonical, visible)
	switch invalid := cmp.Or(badState, badPolicy, badTypes); {
	case invalid != nil:
		e.find(metaTitle, invalid.Row, invalid.Detail, "copy the row back from a copy of an earlier version (restoring a version undoes later writes)")
	case policy.imports():
		e.rejections(visible)
	case pair.unsynced != nil:
		e.differences(canonical, visible, pair.unsynced)
	}
	if more := len(e.findings) - before - maxRowFindings; more > 0 {
		e.findings = e.findings[:before+maxRowFindings]
		e.find(title, 0, fmt.Sprintf("%d more findings are not listed", more), "fix those above first")
	}
	return nil
}

// misreadings reports the records of a visible sheet that an adoption would refuse because they do not
// mean what their values say. Cells with the same problem make one finding.
func (e *examination) misreadings(canonical, visible *table) {
	columns := visible.shared(canonical)
	var found problems
	found.addMergedKeys(visible, columns)
	for _, row := range visible.order {
		if canonical.rows[row.key] == nil {
			continue
		}
		if problem := visible.recordProblem(row, columns); problem != "" {
			found.add(problem, visible.placeOf(row.at, visible.keyHeader))
		}
		for _, name := range columns {
			declared, _ := coltype.Parse(visible.types[name])
			cell := visible.cell(row.at, name)
			if isDateForNumber(cell, declared) && !visible.isDuration(cell, name) {
				found.add(dateProblem(cell, name), visible.placeOf(row.at, name))
			}
		}
	}

	for _, problem := range found.texts {
		places := found.places[problem]
		ranges := joinPlaces(places)
		if len(ranges) > maxRowFindings {
			ranges = append(ranges[:maxRowFindings], "...")
		}
		e.find(visible.tab.Title, places[0].row, strings.Join(ranges, ", ")+": "+problem,
			"correct the sheet; if the table has got a wrong record from it, update or delete that through the queue")
	}
}

// types reports the values of a table that a program with its declared types cannot read. It names
// their rows in the visible sheet, if they are there.
func (e *examination) types(canonical, visible *table) {
	const cure = "write a valid value through the queue (sheetsq import), or change the column's type"
	columns := slices.DeleteFunc(slices.Sorted(maps.Keys(visible.types)), func(name string) bool {
		_, present := canonical.columns[name]
		return !present
	})

	for _, row := range canonical.order {
		title, at := canonical.tab.Title, row.at
		if shown := visible.rows[row.key]; shown != nil {
			title, at = visible.tab.Title, shown.at
		}
		for _, name := range columns {
			if typeProblem(visible.types, name, canonical.at(row.at, name)) != "" {
				e.find(title, at, fmt.Sprintf("the table's value in column %q is not of type %s", name, visible.types[name]), cure)
			}
		}
	}
}

func (e *examination) rejections(visible *table) {
	for at, last := 2, visible.tab.Last(); at <= last; at++ {
		if visible.at(at, noteHeader) != nil {
			e.find(visible.tab.Title, at, "an edit was rejected", "read the row's "+noteHeader+", then edit again or clear the note")
		}
	}
}

// differences reports the rows that differ, except those with the keys in unsynced.
func (e *examination) differences(canonical, visible *table, unsynced map[string]Operation) {
	const cure = "a later sync undoes the edit (now: sheetsq sync -force); to keep it, write it through the queue (sheetsq import)"
	title := visible.tab.Title
	columns := slices.DeleteFunc(visible.shared(canonical), func(name string) bool { return name == versionHeader || name == visible.keyHeader })
	for _, row := range visible.order {
		switch current, first := canonical.rows[row.key], visible.rows[row.key]; {
		case first != row:
			e.find(title, row.at, fmt.Sprintf("the key is that of row %d, too", first.at), cure)
		case unsynced[row.key] != "":
		case current == nil:
			e.find(title, row.at, "the key is not in the table", cure)
		default:
			want := canonical.writable(current, columns)
			if i := slices.IndexFunc(columns, func(name string) bool { return !visible.displays(row.at, name, want[name]) }); i >= 0 {
				e.find(title, row.at, fmt.Sprintf("column %q differs from the table", columns[i]), cure)
			}
		}
	}
	missing := 0
	for key := range canonical.rows {
		if visible.rows[key] == nil && unsynced[key] == "" {
			missing++
		}
	}
	if missing > 0 {
		e.find(title, 0, fmt.Sprintf("the sheet lacks %d of the table's rows", missing), "call ResyncProjection (sheetsq sync -force)")
	}
}
