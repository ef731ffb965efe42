package sheets

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// syncer is one attempt to bring a visible sheet up to date. Its user has the turn.
type syncer struct {
	queue *Queue
	*view
	placed *placedWrite // shared by the attempts of one sync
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
	switch placed, err := s.write(ctx, to, s.Changed); {
	case err != nil:
		return err
	case !placed: // The next attempt compares the sheets in full.
		return cmp.Or[error](s.commit(ctx, change{meta: s.meta(outdated)}), errorOf(errMoved))
	}
	s.remember(from, to)
	return nil
}

func (s syncer) commit(ctx context.Context, ch change) error {
	if ch.sendOnce && s.queue.fence.Full(s.st.fence) { // Moving the fence takes too long to trust the read afterwards.
		_, err := s.queue.makeRoom(ctx, s.st)
		s.queue.outdate(s.st)
		return cmp.Or[error](err, errorOf(errMoved))
	}
	st, err := s.queue.commit(ctx, s.st, ch)
	if u, ok := errors.AsType[*undiagnosed](err); ok {
		u.view = s.view
		return u
	}
	if err != nil {
		return s.queue.whyRefused(ctx, s.view, err)
	}
	s.st = st
	return nil
}

// readAll reads both sheets whole. First it adds the columns that the visible one lacks: those of
// the table, and extra.
func (s syncer) readAll(ctx context.Context, extra ...string) (from, to *table, err error) {
	detail := grid.Formulas
	if s.edits.imports() {
		detail = grid.Formats
	}
	for {
		if from, to, err = s.queue.twoTables(ctx, s.view, s.key(), detail); err != nil {
			return nil, nil, err
		}
		if from.drift != "" {
			return nil, nil, &Error{Code: CodeSchemaDrift, Sheet: s.sheets.Canonical, Detail: from.drift}
		}
		if err := usable(to.tab, s.key(), to.shared(from)...); err != nil {
			return nil, nil, err
		}
		s.tab = to.tab
		columns := slices.Concat([]string{s.key()}, s.sheets.Columns, extra)
		missing := missingColumns(to.tab, columns)
		if len(missing) == 0 {
			s.Cursor.Compared = time.Now().Unix()
			return from, to, nil
		}
		missing = append(missing, s.queue.config.table(s.sheets.Logical).formatMissingColumns(to.tab, columns)...)
		s.Synced = outdated
		s.log.adding(to, s.sheets.Columns)
		if err := s.commit(ctx, change{requests: missing, meta: s.meta(outdated)}); err != nil {
			return nil, nil, err
		}
	}
}

// write sends the changes of the visible sheet, in as many commits as they need. The last one stores
// synced as the sheet's checkpoint. It reports whether its response shows that no rows or columns had
// moved since the read.
func (s syncer) write(ctx context.Context, to *table, synced int64) (placed bool, err error) {
	requests := to.requests()
	for n := batchLength(requests); n < len(requests); n = batchLength(requests) {
		if err := s.commit(ctx, change{requests: requests[:n], meta: s.meta(outdated), sendOnce: true}); err != nil {
			return false, err
		}
		requests = requests[n:]
	}
	ch := change{requests: requests, meta: s.meta(synced)}
	if len(requests) == 0 {
		return true, s.commit(ctx, ch)
	}
	return s.commitPlaced(ctx, ch, to)
}
