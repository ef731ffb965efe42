package sheets

import (
	"context"
	"maps"

	"github.com/goferry/goferry/backends/sheets/internal/fence"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// sheetPair is what an examination compares.
type sheetPair struct {
	meta               *metaSheet
	canonical, visible *grid.Tab
	// unsynced has the keys that may differ because of transactions. It is nil if they are unknown.
	unsynced map[string]Operation
}

// readPair reads both sheets of a table in one response, so that concurrent writers cause no differences.
func (e *examination) readPair(ctx context.Context, sheets sheetMapping, title string) (sheetPair, error) {
	view, err := patiently(ctx, func(ctx context.Context) (*grid.View, error) {
		return e.queue.client.ReadIn(ctx, grid.Formats, fence.Range(), metaRange, changesRange(1), grid.Quote(sheets.Canonical), grid.Quote(title))
	})
	if err != nil {
		return sheetPair{}, err
	}

	pair := sheetPair{meta: decodeMeta(view.Tabs[metaTitle]), canonical: view.Tabs[sheets.Canonical], visible: view.Tabs[title]}
	var state projectionState
	_, _ = pair.meta.load(stateKey+sheets.Logical, &state) // The comparison reports that.
	switch {
	case state.Synced >= state.Changed:
		pair.unsynced = map[string]Operation{}
	case state.Cursor.valid(e.queue.fence.Remains(view)):
		pair.unsynced = changesIn(view.Tabs[queueTitle], state.Cursor.Row, sheets.Logical)
	}
	return pair, nil
}

// completePair adds the visible sheet to a meta sheet and a canonical one, which were read in that order. Every key
// that has changed since the checkpoint in that meta sheet counts as unsynced, also if it changed between two pages.
func (e *examination) completePair(ctx context.Context, pair sheetPair, sheets sheetMapping, title string) (_ sheetPair, err error) {
	pair.visible, err = e.queue.readSheet(ctx, title, grid.Formats)
	if err != nil {
		return sheetPair{}, err
	}
	view, err := e.read(ctx, fence.Range(), metaRange)
	if err != nil {
		return sheetPair{}, err
	}

	var before, after projectionState
	_, _ = pair.meta.load(stateKey+sheets.Logical, &before) // The comparison reports that.
	_, _ = decodeMeta(view.Tabs[metaTitle]).load(stateKey+sheets.Logical, &after)
	f := e.queue.fence.Remains(view)
	switch {
	case before.Synced >= after.Changed:
		pair.unsynced = map[string]Operation{}
	case before.Cursor.valid(f):
		pair.unsynced, err = e.changesSince(ctx, f, before.Cursor.Row, sheets.Logical)
	}
	return pair, err
}

// changesSince returns the keys of a table that changed from a row of the queue on, or nil if a cleanup comes between.
func (e *examination) changesSince(ctx context.Context, f fence.State, first int, name string) (map[string]Operation, error) {
	changes := map[string]Operation{}
	for ; first <= int(f.Tail); first += pageRows {
		view, err := e.read(ctx, fence.Range(), changesSpan(first, first+pageRows-1))
		if grid.Rejected(err) {
			return nil, nil
		}
		if err != nil || generation(e.queue.fence.Remains(view)) != generation(f) {
			return nil, err
		}
		maps.Copy(changes, changesIn(view.Tabs[queueTitle], first, name))
	}
	return changes, nil
}
