package sheets

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/goferry/goferry/backends/sheets/internal/ecma"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// manualEdit is a valid edit of the visible sheet, and the transaction that saves it.
type manualEdit struct {
	tx    Transaction
	at    int      // its row in the visible sheet, 0 for a deletion
	stamp rowStamp // the stamp that the row gets with the transaction
}

// editPrefix begins the IDs of the transactions that save edits.
const editPrefix = "edit-"

// review finds people's edits in a visible sheet by a three-way comparison. The two sides are the sheet and the table,
// and their common ancestor is what the last sync wrote, which each row's stamp records.
//
// A review collects the valid edits as transactions. Everywhere else it changes visible, in memory, to show the table.
// It sends nothing. It keeps two rules:
//
//   - It never replaces what a person has entered without leaving a note in the row, except the formula of a key by
//     its value.
//   - It never imports what an unverified write may have put in the sheet. Such a write may have hit the wrong cells,
//     if somebody moved rows or columns meanwhile.
type review struct {
	canonical, visible *table
	shared             []string             // the headers that both sheets have
	editable           []string             // the table's headers, without those of the key and the version
	changes            map[string]Operation // what transactions did since the last sync, by key; nil if unknown
	deletes            bool                 // Rows that people have removed are deleted from the table.
	check              func(Row) error      // validates an edited row; may be nil
	ownTypes           map[string]string    // the types that this process declares, without those that are only stored
	idPrefix           string               // begins the IDs of this review's transactions
	log                syncLog
	// verified means that the last sync completed and no column was added since. Otherwise blank
	// cells and missing rows may be the sync's own doing.
	verified bool
	// computedKeys means that some records of the table already have keys that change when rows move. An earlier
	// release has allowed that, and people must still be able to add rows.
	computedKeys bool

	stamped map[string]bool // the key digests of all stamps in rows that have values
	// stale means that a missing row is no evidence of a deletion: an old copy of the sheet may have been restored, or
	// a formula that supplies keys has failed.
	stale  bool
	doubts doubts
	edits  []manualEdit // the result
}

// newReview prepares the review of the sheet visible against the table canonical. Both must have been read in full.
func newReview(v *view, config Table, canonical, visible *table, changes map[string]Operation) *review {
	r := &review{
		canonical: canonical,
		visible:   visible,
		shared:    visible.shared(canonical),
		changes:   changes,
		log:       v.log,
		deletes:   v.edits == ImportEditsAndDeletes,
		check:     config.CheckEdit,
		ownTypes:  config.Types,
		verified:  v.Synced != outdated && v.log.Write == 0,
		idPrefix:  fmt.Sprintf("%s%d-%s-", editPrefix, v.st.fence.Number, v.st.fence.Token),
		stamped:   map[string]bool{},
	}

	r.editable = slices.DeleteFunc(slices.Clone(v.sheets.Columns), func(name string) bool {
		return name == canonical.keyHeader || name == versionHeader
	})
	if r.check == nil && config.Edits.imports() {
		r.check = sameTypes(canonical, r.editable)
	}

	r.computedKeys = slices.ContainsFunc(visible.order, func(row *tableRow) bool {
		return canonical.rows[row.key] != nil && r.stampAt(row.at) != "" && visible.hasComputedKey(row)
	})
	r.doubts = findDoubts(v.log, canonical, visible, r.editable)
	return r
}

// run reviews every row, and returns the valid edits.
func (r *review) run() []manualEdit {
	r.readStamps()

	for _, row := range r.visible.order {
		current := r.canonical.rows[row.key]
		isOriginal := r.visible.rows[row.key] == row

		switch {
		case isOriginal && current != nil:
			r.reviewCommonRow(row, current)
		case r.doubts.hit[row.at], r.doubts.written[digest(row.key)] && (current == nil || r.stampAt(row.at) != ""):
			// The row may be the result of an unverified write.
			r.remove(row, problemMoved)
		case !isOriginal:
			r.flag(row, "another row has the same key")
		default:
			r.reviewExtraRow(row)
		}
	}

	// The missing rows come last, because they depend on r.stale, which the rows above may have set.
	for i, current := range r.canonical.order {
		if r.visible.rows[current.key] == nil {
			r.reviewMissingRow(current, i < r.log.Shown)
		}
	}

	// If fewer rows are left than the last write was to leave, it may have removed a row that only the sheet had.
	// Say so in a new row, unless another row already gets a note.
	getsNote := func(row *tableRow) bool { return row.write[noteHeader] != nil }
	if r.log.Rows > 0 && r.visible.filledRows(r.shared) < r.log.Rows && !slices.ContainsFunc(r.visible.order, getsNote) {
		r.visible.insert("", Row{noteHeader: noteRejected + problemMoved + "."})
	}
	return r.edits
}

// stampAt returns the stamp in a row of the visible sheet, or "" if it has none.
func (r *review) stampAt(at int) rowStamp { return parseStamp(r.visible.at(at, stampHeader)) }

// readStamps prepares the rows of the visible sheet for the review. It fills in r.stamped, and adds the rows without a
// key that a misplaced write has hit. Among rows with the same key, it makes the first one with that key's stamp the
// original.
func (r *review) readStamps() {
	for at := r.visible.tab.Last(); at > 1; at-- {
		filled := func(name string) bool { return name != versionHeader && r.visible.at(at, name) != nil }
		if stamp := r.stampAt(at); stamp != "" && slices.ContainsFunc(r.shared, filled) {
			r.stamped[stamp.part(0)] = true
		}

		key, readable := ecma.String(r.visible.at(at, r.visible.keyHeader))
		r.stale = r.stale || !readable // A formula may supply the keys of many rows.
		if key == "" && r.doubts.hit[at] {
			r.visible.order = append(r.visible.order, &tableRow{at: at})
		}
	}

	slices.SortFunc(r.visible.order, func(a, b *tableRow) int { return a.at - b.at })
	for _, row := range slices.Backward(r.visible.order) {
		if r.stampAt(row.at).of(row.key) {
			r.visible.rows[row.key] = row
		}
	}
}

// editedColumns returns the headers of the cells in which a person has entered something: those that differ both
// from current, the row in the table, and from what the last sync wrote. current may be nil.
func (r *review) editedColumns(row *tableRow, current Row) (headers []string) {
	stamp := r.stampAt(row.at)
	for i, name := range r.editable {
		v := r.visible.at(row.at, name)
		meant, _ := r.visible.meant(row.at, name)
		if v == current[name] || meant == current[name] {
			continue
		}

		synced := stamp.of(row.key) && (stamp.holds(i, v) || stamp.holds(i, meant))
		if v == nil && !stamp.covers(i) && r.changes != nil && r.changes[row.key] == "" {
			// The column is newer than the stamp, and no transaction has changed the row. So the table has its value
			// from this cell, which has been cleared since.
			synced = false
		}

		// A blank cell is no edit if a sync has added its column, and may not have filled it yet.
		if !synced && (v != nil || !slices.Contains(r.log.Columns, name)) {
			headers = append(headers, name)
		}
	}
	return headers
}

// reviewCommonRow reviews a row that is both in the sheet and in the table. A valid edit is proposed, and its cells
// stay as they are. An invalid one is replaced by the table's values, with a note.
func (r *review) reviewCommonRow(row, current *tableRow) {
	fields := r.canonical.writable(current, r.shared) // what the row will show
	oldStamp := r.stampAt(row.at)
	tableStamp := newStamp(row.key, current.version, r.editable, fields)
	stamp, kept := r.keepUnreadable(row, oldStamp, tableStamp, fields)
	edited := slices.DeleteFunc(r.editedColumns(row, fields), func(name string) bool { return slices.Contains(kept, name) })

	// If no known transaction explains an outdated stamp, the row may come from an old copy of the sheet.
	r.stale = r.stale || !oldStamp.matches(tableStamp) && r.changes[row.key] == ""

	// A blank cell may be one that a sync has yet to fill.
	mayBeUnfilled := func(name string) bool {
		return r.visible.at(row.at, name) == nil && (!r.verified || !oldStamp.covers(slices.Index(r.editable, name)))
	}

	problem := ""
	switch {
	case r.doubts.hit[row.at], len(edited) > 0 && (r.log.Many || r.doubts.written[digest(row.key)]):
		problem = problemMoved
	case len(edited) == 0:
		// There is nothing to import.
	case !oldStamp.matches(tableStamp):
		problem = "the table has another version of this row"
	case slices.ContainsFunc(edited, mayBeUnfilled):
		problem = "a cell was cleared while the sheet was being updated; clear it again if you meant to"
	default:
		problem = r.propose(row, current, edited)
	}

	if problem == "" {
		kept = append(kept, edited...) // The edited cells stay until they are saved.
	}
	for _, name := range kept {
		delete(fields, name)
	}

	// The note repeats what is overwritten: the cells of a rejected edit, and formulas.
	replacedFormulas := slices.DeleteFunc(slices.Clone(r.editable), func(name string) bool {
		v, written := fields[name]
		return !written || r.visible.cell(row.at, name).Formula == "" || r.visible.displays(row.at, name, v)
	})
	if problem != "" {
		fields[noteHeader] = r.rejection(row, problem, union(edited, replacedFormulas))
	} else if len(replacedFormulas) > 0 {
		fields[noteHeader] = r.rejection(row, "the table's new value has replaced a formula", replacedFormulas)
	}

	fields[stampHeader] = string(stamp)
	r.visible.showRow(row.key, fields)
	if row.write != nil {
		// Write the stamp even if it is unchanged. If the cells reach another row, the stamp exposes them.
		row.write[stampHeader] = string(stamp)
	}
}

// keepUnreadable finds the cells of a row whose value cannot be read, such as a formula with an error or a part of a
// merged cell. They are neither imported nor overwritten, and kept lists their headers.
//
// fields is the row in the table, and tableStamp its stamp. The result stamp is what the row gets instead, with the
// cells marked that may be blank although nobody has cleared them. keepUnreadable may add a note to fields.
func (r *review) keepUnreadable(row *tableRow, oldStamp, tableStamp rowStamp, fields Row) (stamp rowStamp, kept []string) {
	stamp = r.withSpills(row, tableStamp)
	for i, name := range r.editable {
		v, problem := r.visible.meant(row.at, name)
		_, isError := v.(grid.ErrorValue)
		errorAbove, isBelowError := r.doubts.belowError[name][row.at]
		if problem == "" && !isBelowError {
			continue
		}

		// The table has no new value for the cell, as far as the stamp shows.
		unchanged := !oldStamp.of(row.key) || oldStamp.holds(i, fields[name]) || oldStamp.part(2+i) == unseen

		switch {
		case isError && unchanged:
			// The formula stays, because it may work again.
		case v == nil && fields[name] != nil && (problem != "" || isBelowError && unchanged):
			// A merge hides the cell, or an array formula that used to fill it has failed.
			stamp = stamp.withUnseen(i)
			problem = cmp.Or(problem, name+" is blank below a formula that has an error")
			v = errorAbove
		default:
			continue
		}

		kept = append(kept, name)

		// A formula that is only loading needs no note, and an existing note stays.
		if v != grid.Loading && r.visible.at(row.at, noteHeader) == nil {
			fields[noteHeader] = r.rejection(row, problem, nil)
		}
	}
	return stamp, kept
}

// withSpills returns stamp with the cells that an array formula fills marked as unseen, because they turn blank when
// the formula is replaced.
func (r *review) withSpills(row *tableRow, stamp rowStamp) rowStamp {
	for i, name := range r.editable {
		if r.visible.cell(row.at, name).Spilled {
			stamp = stamp.withUnseen(i)
		}
	}
	return stamp
}

// reviewExtraRow reviews a row of the sheet whose key is not in the table. It is either new, or left over from a
// deleted record.
func (r *review) reviewExtraRow(row *tableRow) {
	const returned = "the row was deleted from the table; to add it again, clear its " + stampHeader

	stamp := r.stampAt(row.at)
	edited := r.editedColumns(row, nil)
	change := r.changes[row.key]
	deletedByProgram := change != "" && change != opEdit

	switch {
	case stamp.of(row.key) && !deletedByProgram: // An undo, or an old copy of the sheet.
		r.flag(row, returned)
		r.stale = r.stale || row.write != nil // A row that already has this note came back before an earlier sync.

	case stamp.of(row.key) && len(edited) == 0:
		// The program has deleted the record, and nobody has edited its row.
		r.visible.dropRow(row, append(slices.Clip(r.shared), stampHeader))

	case deletedByProgram:
		r.remove(row, "the row was deleted from the table")

	case r.changes == nil && stamp != "", !r.verified && len(r.stamped) == 0:
		// Neither the history nor the stamps can show that the row is new.
		r.remove(row, "this may be an old copy of a deleted row; enter it again")

	default:
		problem := r.proposeNew(row, edited)
		if problem != "" {
			r.flag(row, problem)
		}
	}
}

// proposeNew adds the edit that inserts a row, or returns why the row is not a valid record.
func (r *review) proposeNew(row *tableRow, edited []string) (problem string) {
	problem = r.visible.recordProblem(row, r.shared)
	if problem == "" || problem == problemComputedKey && r.computedKeys {
		return r.propose(row, nil, edited)
	}
	return problem
}

// reviewMissingRow reviews a row of the table that is not in the sheet. It proposes a deletion only if a person has
// certainly removed the row. Otherwise it adds the row to the sheet, with a note if the sheet may have had it.
// mayPredateSync means that the table may have had the row at the last sync.
func (r *review) reviewMissingRow(current *tableRow, mayPredateSync bool) {
	fields := r.canonical.writable(current, r.shared)
	change := r.changes[current.key]
	isNew := change == OpInsert || r.changes == nil && !mayPredateSync

	switch {
	case isNew && !r.doubts.written[digest(current.key)]:
		// The sheet has never had the row, so it needs no note.
	case !r.deletes && r.log.Write == 0:
		fields[noteHeader] = noteRestored + "rows cannot be deleted in this sheet."
	case change != "" || r.changes == nil || !r.verified || r.stale || r.stamped[digest(current.key)]:
		fields[noteHeader] = noteRestored + "the row or the sheet has changed meanwhile. Delete it again if you meant to."
	default:
		version, _ := ecma.Finite(current.version)
		task := Delete(r.nextID(), r.canonical.name, r.canonical.keyHeader, version, fields)
		r.edits = append(r.edits, manualEdit{tx: singleTask(task)})
		return
	}

	fields[stampHeader] = string(newStamp(current.key, current.version, r.editable, fields))
	r.visible.insert(current.key, fields)
}

// nextID returns the ID for the next edit that is appended to r.edits.
func (r *review) nextID() string { return r.idPrefix + strconv.Itoa(len(r.edits)) }

// singleTask returns a transaction that has only task, and the same ID.
func singleTask(task Task) Transaction { return Transaction{ID: task.ID, Tasks: []Task{task}} }

// propose adds the edit of a row to r.edits, or returns why it is invalid. edited has the headers of the edited cells.
// current is the row in the table, or nil if the row is new.
func (r *review) propose(row, current *tableRow, edited []string) (problem string) {
	name := r.canonical.name
	key := r.canonical.keyHeader

	// fields is what the task writes, and whole becomes the complete record after the task.
	fields, problem := r.visible.fieldsAt(row.at, edited)
	var whole Row
	var task Task
	entered := edited
	if current == nil {
		entered = append(slices.Clip(r.editable), key)
		whole, problem = r.visible.fieldsAt(row.at, entered)
		fields[key] = whole[key]
		fields[versionHeader] = 1.0
		task = Insert(r.nextID(), name, key, fields)
	} else {
		whole = r.canonical.writable(current, r.shared)
		version, _ := ecma.Finite(current.version)
		fields[key] = whole[key]
		fields[versionHeader] = version + 1
		task = Update(r.nextID(), name, key, version, fields)
	}
	if problem != "" {
		return problem
	}
	maps.Copy(whole, fields)

	// Only the stamp is needed here, so keepUnreadable gets a copy of whole for its note.
	tableStamp := newStamp(row.key, whole[versionHeader], r.editable, whole)
	stamp, _ := r.keepUnreadable(row, r.stampAt(row.at), tableStamp, maps.Clone(whole))
	edit := manualEdit{tx: singleTask(task), at: row.at, stamp: stamp}

	if invalid := edit.tx.check(); invalid != nil {
		return invalid.Detail
	}
	if r.check != nil {
		if err := r.check(whole); err != nil {
			return cmp.Or(err.Error(), "the row is not valid")
		}
	}

	if problem := r.checkTypes(whole, entered); problem != "" {
		return problem
	}

	r.edits = append(r.edits, edit)
	return ""
}

// checkTypes returns why one of the entered fields of a record does not fit its declared type, or "". The other fields
// are not the person's doing, and must not block the edit.
//
// A blank is refused only if this process declares the column. The stored type of a column outlives the program's
// field, and nobody fills in such a column.
func (r *review) checkTypes(record Row, entered []string) (problem string) {
	for _, name := range entered {
		types := r.visible.types
		if record[name] == nil {
			types = r.ownTypes
		}
		if problem := typeProblem(types, name, record[name]); problem != "" {
			return problem
		}
	}
	return ""
}

// sameTypes returns the default check of edits: a column that holds only numbers, or only booleans, accepts
// no other type.
func sameTypes(t *table, columns []string) func(Row) error {
	types := map[string]string{}
	for _, name := range columns {
		for _, row := range t.order {
			if v := t.at(row.at, name); v != nil {
				if seen, ok := types[name]; ok && seen != strictType(v) {
					delete(types, name)
					break
				}
				types[name] = strictType(v)
			}
		}
	}

	return func(row Row) error {
		for _, name := range columns {
			if want := types[name]; want != "" && row[name] != nil && strictType(row[name]) != want {
				return fmt.Errorf("%s must be %s", name, want)
			}
		}
		return nil
	}
}

// strictType names the type of a cell. It is "" for text, because any value can be read as text.
func strictType(cell any) string {
	switch cell.(type) {
	case float64:
		return "a number"
	case bool:
		return "TRUE or FALSE"
	}
	return ""
}
