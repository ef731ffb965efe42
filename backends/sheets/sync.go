package sheets

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// syncer is one attempt to bring a visible sheet up to date. Its user has the turn.
type syncer struct {
	queue *Queue
	*view
}

// key returns the header of the key column. It is "id" in tables that other kinds of writers set up.
func (s syncer) key() string { return cmp.Or(s.queue.keyHeader(s.sheets), "id") }

// run makes the visible sheet show the canonical one. With full it compares every row.
func (s syncer) run(ctx context.Context, full bool) error {
	if s.tab == nil {
		if err := s.queue.addVisible(ctx, s.view); err != nil {
			return err
		}
	}
	if s.edits.imports() {
		return s.importEdits(ctx)
	}
	var from, to *table
	var err error
	if !full {
		from, to, err = s.readChanged(ctx)
	}
	if err == nil && from == nil {
		from, to, err = s.readAll(ctx)
	}
	if err != nil {
		return err
	}
	to.show(from)
	if err := s.write(ctx, to, s.Changed); err != nil {
		return err
	}
	s.remember(from, to)
	return nil
}

func (s syncer) commit(ctx context.Context, ch change) error {
	st, err := s.queue.commit(ctx, s.st, ch)
	if err != nil {
		return s.queue.whyRefused(ctx, s.view, err)
	}
	s.st = st
	return nil
}

// readAll reads both sheets whole. First it adds the columns that the visible one lacks: those of
// the table, and extra.
func (s syncer) readAll(ctx context.Context, extra ...string) (from, to *table, err error) {
	for {
		if from, to, err = s.queue.twoTables(ctx, s.view, s.key()); err != nil {
			return nil, nil, err
		}
		if from.drift != "" {
			return nil, nil, &Error{Code: CodeSchemaDrift, Sheet: s.sheets.Canonical, Detail: from.drift}
		}
		if err := usable(to.tab, s.key()); err != nil {
			return nil, nil, err
		}
		s.tab = to.tab
		missing := missingColumns(to.tab, slices.Concat([]string{s.key()}, s.sheets.Columns, extra))
		if len(missing) == 0 {
			s.Cursor.Compared = time.Now().Unix()
			return from, to, nil
		}
		s.Synced, s.Cursor = outdated, cursor{}
		if err := s.commit(ctx, change{requests: missing, meta: s.meta(outdated)}); err != nil {
			return nil, nil, err
		}
	}
}

// write sends the changes of the visible sheet, in as many commits as they need. The last one stores
// synced as the sheet's checkpoint.
func (s syncer) write(ctx context.Context, to *table, synced int64) error {
	requests := to.requests()
	for n := batchLength(requests); n < len(requests); n = batchLength(requests) {
		if err := s.commit(ctx, change{requests: requests[:n], meta: s.meta(outdated)}); err != nil {
			return err
		}
		requests = requests[n:]
	}
	ch, moved := change{requests: requests, meta: s.meta(synced)}, false
	if len(requests) > 0 {
		look, intact := to.lookAgain(), to.undisturbed
		if to.keys == nil { // Next to a full read, the whole key column costs little.
			look, intact = []string{grid.ColumnRange(to.tab.Title, to.columns[to.keyHeader], 1, 0)}, to.inPlace
		}
		ch.look, ch.seen = look, func(view *grid.View) { moved = view == nil || !intact(view) }
	}
	if err := s.commit(ctx, ch); err != nil || !moved {
		return err
	}
	// Rows moved between the read and the write, so cells went to the wrong ones. The next attempt
	// compares the sheets in full.
	if err := s.commit(ctx, change{meta: s.meta(outdated)}); err != nil {
		return err
	}
	return errorOf(errMoved)
}
