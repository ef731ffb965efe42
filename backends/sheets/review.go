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

// manualEdit is a valid edit of the visible sheet as a transaction.
type manualEdit struct {
	tx    Transaction
	at    int      // its row in the visible sheet, 0 for a deletion
	stamp rowStamp // of that row after the transaction
}

// editPrefix begins the IDs of the transactions that save edits.
const editPrefix = "edit-"

// review is a three-way comparison of a visible sheet, its stamps and the table. It collects the
// valid edits, and changes visible in memory to show the table everywhere else. It sends nothing.
//
// It replaces nothing that a person entered without a note, and imports nothing that an unverified
// write may have put there.
type review struct {
	canonical, visible *table
	shared, editable   []string             // headers
	changes            map[string]Operation // since the last sync, nil if unknown
	deletes            bool
	check              func(Row) error
	idPrefix           string
	log                syncLog
	// verified says that the last sync completed and no column was added since. Otherwise blank
	// cells and missing rows may be the sync's own doing.
	verified bool
	// computedKeys says that records of the table already have their keys from formulas. An earlier
	// release has allowed that, and people must still be able to add rows.
	computedKeys bool

	stamped map[string]bool // the key digests of all stamps in rows that have values
	stale   bool            // a row is older than the last sync: an old copy of the sheet was restored
	doubts  doubts
	edits   []manualEdit
}

func newReview(v *view, config Table, canonical, visible *table, changes map[string]Operation) *review {
	r := &review{
		canonical: canonical, visible: visible, shared: visible.shared(canonical), changes: changes, log: v.log,
		deletes: v.edits == ImportEditsAndDeletes, check: config.CheckEdit, verified: v.Synced != outdated && v.log.Write == 0,
		idPrefix: fmt.Sprintf("%s%d-%s-", editPrefix, v.st.fence.Number, v.st.fence.Token), stamped: map[string]bool{},
	}
	r.editable = slices.DeleteFunc(slices.Clone(v.sheets.Columns), func(name string) bool {
		return name == canonical.keyHeader || name == versionHeader
	})
	if r.check == nil && config.Edits.imports() {
		r.check = sameTypes(canonical, r.editable)
	}
	visible.durations = visible.durationColumns(canonical)
	r.computedKeys = slices.ContainsFunc(visible.order, func(row *tableRow) bool {
		return canonical.rows[row.key] != nil && r.stampAt(row.at) != "" && visible.hasComputedKey(row)
	})
	r.doubts = findDoubts(v.log, canonical, visible, r.editable)
	return r
}

func (r *review) run() []manualEdit {
	r.readStamps()
	for _, row := range r.visible.order {
		switch current := r.canonical.rows[row.key]; {
		case r.visible.rows[row.key] == row && current != nil:
			r.commonRow(row, current)
		case r.doubts.hit[row.at], r.doubts.written[digest(row.key)] && (current == nil || r.stampAt(row.at) != ""):
			r.remove(row, problemMoved)
		case r.visible.rows[row.key] != row:
			r.flag(row, "another row has the same key")
		default:
			r.extraRow(row)
		}
	}
	for i, current := range r.canonical.order {
		if r.visible.rows[current.key] == nil {
			r.missingRow(current, i < r.log.Shown)
		}
	}
	noted := func(row *tableRow) bool { return row.write[noteHeader] != nil }
	if r.log.Rows > 0 && r.visible.filledRows(r.shared) < r.log.Rows && !slices.ContainsFunc(r.visible.order, noted) {
		r.visible.insert("", Row{noteHeader: noteRejected + problemMoved + "."}) // The row that is gone may be people's own.
	}
	return r.edits
}

func (r *review) stampAt(at int) rowStamp { return parseStamp(r.visible.at(at, stampHeader)) }

// readStamps fills in stamped. Of rows with the same key, it makes the stamped one the original. It
// adds the keyless rows that a write has hit to those of the sheet.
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

// entered returns the headers of the cells of a row that differ both from the table and from what was
// synced.
func (r *review) entered(row *tableRow, current Row) (headers []string) {
	stamp := r.stampAt(row.at)
	for i, name := range r.editable {
		v := r.visible.at(row.at, name)
		meant, _ := r.visible.meant(row.at, name)
		if v == current[name] || meant == current[name] {
			continue
		}
		synced := stamp.of(row.key) && (stamp.holds(i, v) || stamp.holds(i, meant))
		if v == nil && !stamp.covers(i) && r.changes != nil && r.changes[row.key] == "" {
			synced = false // The column is new, and the table has its value from this cell.
		}
		if !synced && (v != nil || !slices.Contains(r.log.Columns, name)) {
			headers = append(headers, name)
		}
	}
	return headers
}

// commonRow reviews a row that is in the sheet and in the table.
func (r *review) commonRow(row, current *tableRow) {
	fields := r.canonical.writable(current, r.shared)
	had, now := r.stampAt(row.at), newStamp(row.key, current.version, r.editable, fields)
	stamp, kept := r.keepUnreadable(row, had, now, fields)
	entered := slices.DeleteFunc(r.entered(row, fields), func(name string) bool { return slices.Contains(kept, name) })
	cleared := func(name string) bool {
		return r.visible.at(row.at, name) == nil && (!r.verified || !had.covers(slices.Index(r.editable, name)))
	}
	r.stale = r.stale || !had.matches(now) && r.changes[row.key] == ""
	problem := ""
	switch {
	case r.doubts.hit[row.at], len(entered) > 0 && (r.log.Many || r.doubts.written[digest(row.key)]):
		problem = problemMoved
	case len(entered) == 0:
	case !had.matches(now):
		problem = "the table has another version of this row"
	case slices.ContainsFunc(entered, cleared):
		problem = "a cell was cleared while the sheet was being updated; clear it again if you meant to"
	default:
		problem = r.propose(row, current, entered)
	}
	if problem == "" {
		kept = append(kept, entered...) // They stay until they are saved.
	}
	for _, name := range kept {
		delete(fields, name)
	}
	formulas := slices.DeleteFunc(slices.Clone(r.editable), func(name string) bool {
		v, written := fields[name]
		return !written || r.visible.cell(row.at, name).Formula == "" || r.visible.displays(row.at, name, v)
	})
	if problem != "" {
		fields[noteHeader] = r.rejection(row, problem, union(entered, formulas))
	} else if len(formulas) > 0 {
		fields[noteHeader] = r.rejection(row, "the table's new value has replaced a formula", formulas)
	}
	fields[stampHeader] = string(stamp)
	if r.visible.showRow(row.key, fields); row.write != nil {
		row.write[stampHeader] = string(stamp) // If the cells reach another row, the stamp exposes them.
	}
}

// keepUnreadable finds the cells of a row that say nothing about their value: they are neither imported
// nor overwritten. It returns the stamp that the row gets instead of now, and may add a note to fields.
func (r *review) keepUnreadable(row *tableRow, had, now rowStamp, fields Row) (stamp rowStamp, kept []string) {
	stamp = r.withSpills(row, now)
	for i, name := range r.editable {
		v, problem := r.visible.meant(row.at, name)
		_, failed := v.(grid.ErrorValue)
		above, below := r.doubts.belowError[name][row.at]
		if problem == "" && !below {
			continue
		}
		switch unchanged := !had.of(row.key) || had.holds(i, fields[name]) || had.part(2+i) == unseen; {
		case failed && unchanged:
		case v == nil && fields[name] != nil && (problem != "" || below && unchanged):
			stamp, problem, v = stamp.withUnseen(i), cmp.Or(problem, name+" is blank below a formula that has an error"), above
		default:
			continue
		}
		if kept = append(kept, name); v != grid.Loading && r.visible.at(row.at, noteHeader) == nil {
			fields[noteHeader] = r.rejection(row, problem, nil)
		}
	}
	return stamp, kept
}

// withSpills marks the cells that an array formula fills, because they turn blank when it is replaced.
func (r *review) withSpills(row *tableRow, stamp rowStamp) rowStamp {
	for i, name := range r.editable {
		if r.visible.cell(row.at, name).Spilled {
			stamp = stamp.withUnseen(i)
		}
	}
	return stamp
}

// extraRow reviews a row whose key is not in the table.
func (r *review) extraRow(row *tableRow) {
	const returned = "the row was deleted from the table; to add it again, clear its " + stampHeader
	stamp, entered, change := r.stampAt(row.at), r.entered(row, nil), r.changes[row.key]
	byProgram := change != "" && change != opEdit
	switch {
	case stamp.of(row.key) && !byProgram: // An undo, or an old copy of the sheet.
		r.flag(row, returned)
		r.stale = r.stale || row.write != nil
	case stamp.of(row.key) && len(entered) == 0:
		r.visible.dropRow(row, append(slices.Clip(r.shared), stampHeader))
	case byProgram:
		r.remove(row, "the row was deleted from the table")
	case r.changes == nil && stamp != "", !r.verified && len(r.stamped) == 0:
		r.remove(row, "this may be an old copy of a deleted row; enter it again")
	default:
		if problem := r.proposeNew(row, entered); problem != "" {
			r.flag(row, problem)
		}
	}
}

// proposeNew adds the edit that inserts a row, or returns why the row is not a valid record.
func (r *review) proposeNew(row *tableRow, entered []string) (problem string) {
	problem = r.visible.recordProblem(row, r.shared)
	if problem == "" || problem == problemComputedKey && r.computedKeys {
		return r.propose(row, nil, entered)
	}
	return problem
}

// missingRow reviews a row of the table that is not in the sheet. In doubt it is restored, with a note
// if it may have been there. old says that the table may have had it at the last sync.
func (r *review) missingRow(current *tableRow, old bool) {
	fields := r.canonical.writable(current, r.shared)
	switch change := r.changes[current.key]; {
	case (change == OpInsert || r.changes == nil && !old) && !r.doubts.written[digest(current.key)]: // It is new.
	case !r.deletes && r.log.Write == 0:
		fields[noteHeader] = noteRestored + "rows cannot be deleted in this sheet."
	case change != "" || r.changes == nil || !r.verified || r.stale || r.stamped[digest(current.key)]:
		fields[noteHeader] = noteRestored + "the row or the sheet has changed meanwhile. Delete it again if you meant to."
	default:
		version, _ := ecma.Finite(current.version)
		r.edits = append(r.edits, manualEdit{tx: single(Delete(r.nextID(), r.canonical.name, r.canonical.keyHeader, version, fields))})
		return
	}
	fields[stampHeader] = string(newStamp(current.key, current.version, r.editable, fields))
	r.visible.insert(current.key, fields)
}

func (r *review) nextID() string { return r.idPrefix + strconv.Itoa(len(r.edits)) }

func single(task Task) Transaction { return Transaction{ID: task.ID, Tasks: []Task{task}} }

// propose adds the edit of a row, which is new if current is nil, or returns why it is invalid.
func (r *review) propose(row, current *tableRow, entered []string) (problem string) {
	name, key := r.canonical.name, r.canonical.keyHeader
	fields, problem := r.visible.fieldsAt(row.at, entered)
	var whole Row
	var task Task
	if current == nil {
		whole, problem = r.visible.fieldsAt(row.at, append(slices.Clip(r.editable), key))
		fields[key], fields[versionHeader] = whole[key], 1.0
		task = Insert(r.nextID(), name, key, fields)
	} else {
		whole = r.canonical.writable(current, r.shared)
		version, _ := ecma.Finite(current.version)
		fields[key], fields[versionHeader] = whole[key], version+1
		task = Update(r.nextID(), name, key, version, fields)
	}
	if problem != "" {
		return problem
	}
	maps.Copy(whole, fields)
	stamp, _ := r.keepUnreadable(row, r.stampAt(row.at), newStamp(row.key, whole[versionHeader], r.editable, whole), maps.Clone(whole))
	edit := manualEdit{single(task), row.at, stamp}
	if invalid := edit.tx.check(); invalid != nil {
		return invalid.Detail
	}
	if r.check != nil {
		if err := r.check(whole); err != nil {
			return cmp.Or(err.Error(), "the row is not valid")
		}
	}
	r.edits = append(r.edits, edit)
	return ""
}

// sameTypes is the default check of edits: a column that holds only numbers, or only booleans, takes
// nothing else.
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
