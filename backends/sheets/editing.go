package sheets

import (
	"context"
	"time"

	sheetsv4 "google.golang.org/api/sheets/v4"
)

// EditPolicy says what a sync does with manual edits of a table's visible sheet. [Queue.Initialize]
// stores it in the spreadsheet. The zero value keeps the stored policy, initially [OverwriteEdits].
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
	meta := s.meta(outdated)
	meta[editsKey+s.sheets.Logical] = jsonText(policy)
	return false, s.commit(ctx, change{meta: meta})
}

// drain applies pending transactions within the caller's turn, because edits cannot overtake them.
func drain(ctx context.Context, q *Queue, asked int64) error {
	p := q.newPass(ProcessOptions{MaxRuntime: patience / 4}, unbounded)
	p.asked = asked
	for {
		if more, err := p.next(ctx); err != nil || !more {
			return err
		}
	}
}

// maxRounds is how many batches of edits one sync saves. The rest wait for the next sync. Without a
// limit, a formula such as NOW() would keep it going.
const maxRounds = 4

// importEdits is the sync of a table that imports edits.
func (s syncer) importEdits(ctx context.Context) error {
	config := s.queue.config.table(s.sheets.Logical)
	for round := 0; ; round++ {
		from, to, err := s.readAll(ctx, noteHeader, stampHeader)
		if err != nil {
			return err
		}
		if drift := headerDrift(from.tab, s.sheets.Columns...); drift != "" {
			return &Error{Code: CodeSchemaDrift, Sheet: s.sheets.Canonical, Row: 1, Detail: drift}
		}
		changes, err := s.changes(ctx)
		if err != nil {
			return err
		}
		edits := newReview(s.view, config, from, to, changes).run()
		if len(edits) == 0 || round == maxRounds || !config.Edits.imports() || s.st.pending() {
			return s.writeVerified(ctx, to)
		}
		if err := s.save(ctx, from, to, edits); err != nil {
			return err
		}
	}
}

// save commits as many edits as fit one batch: their queue rows, already done, their effect on the
// table, and the new stamps. If the stamps came later, a person's next edit of the row would
// conflict with their own.
func (s syncer) save(ctx context.Context, from, to *table, edits []manualEdit) error {
	var groups []*group
	var stamps []*sheetsv4.Request
	weight := overhead
	for i, e := range edits {
		if weight += e.tx.weight() + len(e.stamp) + 600; weight > maxRequest && i > 0 {
			break
		}
		row := newQueueRow(e.tx, 0, s.st.counter+1+int64(i), StatusPending, time.Now())
		groups = append(groups, &group{id: e.tx.ID, rows: []queueRow{row}})
		if e.at > 0 {
			stamps = append(stamps, to.writeRow(e.at, Row{stampHeader: string(e.stamp), noteHeader: nil})...)
		}
	}
	ch, failed := applyGroups(s.st.meta, map[string]*table{from.name: from}, groups)
	if failed > 0 { // The review has checked everything else.
		return &Error{Code: CodeSchemaDrift, Sheet: s.sheets.Canonical, Detail: versionHeader + " of an edited row is not a number"}
	}
	if err := s.commit(ctx, change{added: ch.rows, tables: ch.tables, requests: stamps}); err != nil {
		return err
	}
	s.Changed = s.st.fence.Number
	return nil
}

// writeVerified advances the checkpoint only after the response has shown that the right rows were
// written. Otherwise, after a crash, a row deleted by mistake would count as a person's deletion.
func (s syncer) writeVerified(ctx context.Context, to *table) error {
	if len(to.requests()) > 0 {
		if err := s.write(ctx, to, outdated); err != nil {
			return err
		}
	} else if !s.behind() && s.Cursor.valid(s.st.fence) && s.st.tail-s.Cursor.Row < maxBacklog/2 {
		return nil
	}
	return s.commit(ctx, change{meta: s.meta(s.Changed)})
}
