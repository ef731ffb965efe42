package sheets

import (
	"cmp"
	"context"
	"time"

	sheetsv4 "google.golang.org/api/sheets/v4"
)

// EditPolicy says what a sync does with manual edits of a table's visible sheet. [Queue.Initialize]
// stores it in the spreadsheet. The zero value keeps the stored policy, initially [OverwriteEdits].
// A table that adopts a sheet with rows must name its policy.
//
// Importing adds two columns to the sheet. _sync_stamp identifies the values that the row was last
// synced with; it may be hidden, and must be sorted with its row. _sync_note says why an edit was
// rejected, and what was entered. Only processes that have an importing policy in their own
// [Config] save edits, and they apply pending transactions first. The others leave edits in place.
type EditPolicy string

const (
	// OverwriteEdits treats the visible sheet as a read-only view.
	OverwriteEdits EditPolicy = "overwrite"
	// ImportEdits turns each changed row, and each new row with a key, into a transaction. An edit
	// is rejected if the row has changed in the table since it was synced. Deleted rows come back.
	ImportEdits EditPolicy = "import"
	// ImportEditsAndDeletes also deletes rows from the table that users removed from the sheet.
	ImportEditsAndDeletes EditPolicy = "import-and-delete"
)

func (p EditPolicy) imports() bool { return p == ImportEdits || p == ImportEditsAndDeletes }

// configure does the next step of storing a policy and stamping the rows, and reports whether none
// was left.
func (s syncer) configure(ctx context.Context, policy EditPolicy) (done bool, err error) {
	if policy == "" || policy == s.edits {
		if policy.imports() && s.Synced == outdated {
			return false, s.run(ctx, true)
		}
		return true, nil
	}
	if policy.imports() && s.behind() { // Without stamps, stale rows would be reported as rejected edits.
		if err := s.run(ctx, true); err != nil {
			return false, err
		}
	}
	s.edits, s.log = policy, syncLog{Shown: s.log.Shown}
	meta := s.meta(outdated)
	meta[editsKey+s.sheets.Logical] = jsonText(policy)
	return false, s.commit(ctx, change{meta: meta})
}

// drain applies pending transactions within the caller's turn, because edits cannot overtake them.
// It returns the state in which no more could be applied.
func (q *Queue) drain(ctx context.Context, asked int64) (*state, error) {
	p := q.newPass(ProcessOptions{MaxRuntime: patience / 4}, unbounded)
	p.asked = asked
	for {
		if st, more, err := p.next(ctx); err != nil || !more {
			return st, err
		}
	}
}

// maxRounds is how many batches of edits one sync saves. The rest wait for the next sync. Without a
// limit, a formula such as NOW() would keep it going.
const maxRounds = 4

// importEdits is the sync of a table that imports edits.
func (s syncer) importEdits(ctx context.Context) error {
	config := s.queue.config.table(s.sheets.Logical)
	changes, err := s.changes(ctx) // First, so that the write follows the read of the sheet at once.
	if err != nil {
		return err
	}
	for round := 0; ; round++ {
		from, to, err := s.readAll(ctx, noteHeader, stampHeader)
		if err != nil {
			return err
		}
		if drift := headerDrift(from.tab, s.sheets.Columns...); drift != "" {
			return &Error{Code: CodeSchemaDrift, Sheet: s.sheets.Canonical, Row: 1, Detail: drift}
		}
		s.queue.warnOfSize(ctx, to)
		edits := newReview(s.view, config, from, to, changes).run()
		due := len(edits) > 0 && round < maxRounds && config.Edits.imports()
		if due && len(s.st.groups) == 0 {
			if err := s.save(ctx, from, to, edits, changes); err != nil {
				return err
			}
			continue
		}
		switch done, err := s.writeVerified(ctx, from, to); {
		case err != nil:
			return err
		case done && due:
			return &Error{Code: CodeConflict, Sheet: s.tab.Title, Transaction: s.st.groups[0].id, Detail: "edits stay in the sheet, unsaved, until this transaction has ended"}
		case done:
			return nil
		}
	}
}

// save commits as many edits as fit one batch: their queue rows, already done, their effect on the
// table, and the new stamps. If the stamps came later, a person's next edit of the row would
// conflict with their own. It adds the saved keys to changes.
func (s syncer) save(ctx context.Context, from, to *table, edits []manualEdit, changes map[string]Operation) error {
	var groups []*group
	var stamps []*sheetsv4.Request
	weight := overhead + logSize
	for i, e := range edits {
		if weight += e.tx.weight() + len(e.stamp) + 600; weight > maxRequest && i > 0 {
			break
		}
		row := newQueueRow(e.tx, 0, s.st.counter+1+int64(i), StatusPending, time.Now())
		groups = append(groups, &group{id: e.tx.ID, rows: []queueRow{row}})
		if changes != nil {
			changes[row.task.KeyValue] = opEdit
		}
		if fields := (Row{stampHeader: string(e.stamp)}); e.at > 0 {
			if to.at(e.at, noteHeader) != nil {
				fields[noteHeader] = nil
			}
			stamps = append(stamps, to.writeRow(e.at, fields)...)
		}
	}
	applied, failed := applyGroups(s.st.meta, map[string]*table{from.name: from}, groups)
	if failed > 0 { // The review has checked everything else.
		return &Error{Code: CodeSchemaDrift, Sheet: s.sheets.Canonical, Detail: versionHeader + " of an edited row is not a number"}
	}
	if last := len(from.order) - 1; last >= 0 && from.order[last].at == 0 { // A person's new row is in the sheet.
		s.log.Shown = len(from.order)
	}
	log, unverified := s.log, s.log
	unverified.Write = s.st.fence.Number + 1
	for _, row := range to.order {
		if key := to.keyAsRead(row); to.rows[key] != row { // A stamp that reaches a row with the same key looks right there.
			unverified.doubt(key)
		}
	}
	ch := change{added: applied.rows, tables: applied.tables, requests: stamps, meta: map[string]string{logKey + from.name: jsonText(unverified)}}
	if s.unsaved {
		ch.meta[stateKey+from.name] = jsonText(s.projectionState)
	}
	// The review's other changes are not sent, so the rows must be where they were read.
	placed, err := s.commitPlaced(ctx, ch, newTable(tableRef{keyHeader: to.keyHeader, visible: true}, to.tab))
	if err != nil || !placed {
		return cmp.Or[error](err, errorOf(errMoved))
	}
	s.Changed = s.st.fence.Number
	s.placed.remember(s.view, func(v *view) { v.log = log })
	return nil
}

// writeVerified writes the visible sheet, and advances the checkpoint only after the response has
// shown that the right cells were written. Until then the log makes every process doubt them. It
// reports false if the sheet has to be read again instead: a response cannot vouch for earlier batches.
func (s syncer) writeVerified(ctx context.Context, from, to *table) (done bool, err error) {
	requests, shown := to.requests(), s.log.Shown
	s.log.Shown = len(from.order)
	if len(requests) > 0 {
		s.Synced = outdated
		s.log.writing(from, to, s.st.fence.Number+1)
		switch placed, err := s.write(ctx, to, outdated); {
		case err != nil || !placed:
			return false, cmp.Or[error](err, errorOf(errMoved))
		case batchLength(requests) < len(requests):
			return false, nil
		}
		synced, next, log := s.Changed, s.Cursor.advanced(s.st), syncLog{Shown: s.log.Shown}
		s.placed.remember(s.view, func(v *view) { v.Synced, v.Cursor, v.log = synced, next, log })
	} else if !s.behind() && !s.unsaved && s.log.Write == 0 && shown == s.log.Shown &&
		s.Cursor.valid(s.st.fence) && s.st.tail-s.Cursor.Row < maxBacklog/2 {
		return true, nil
	}
	return true, s.commit(ctx, change{meta: s.meta(s.Changed)})
}
