package sheets

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/goferry/goferry/backends/sheets/internal/ecma"
)

// manualEdit is a valid edit of the visible sheet as a transaction.
type manualEdit struct {
	tx    Transaction
	at    int      // its row in the visible sheet, 0 for a deletion
	stamp rowStamp // of that row after the transaction
}

// review is a three-way comparison of a visible sheet, its stamps and the table. It collects the
// valid edits, and changes visible in memory to show the table everywhere else. It sends nothing.
type review struct {
	canonical, visible *table
	shared, editable   []string             // headers
	changes            map[string]Operation // since the last sync, nil if unknown
	deletes            bool
	check              func(Row) error
	idPrefix           string
	// verified says that the last sync completed and no column was added since. Otherwise blank
	// cells and misplaced stamps may be the sync's own doing.
	verified bool

	stamped map[string]bool // the key digests of all stamps in rows that have values
	stale   bool            // a row is older than the last sync: an old copy of the sheet was restored
	edits   []manualEdit
}

func newReview(v *view, config Table, canonical, visible *table, changes map[string]Operation) *review {
	r := &review{
		canonical: canonical, visible: visible, shared: visible.shared(canonical), changes: changes,
		deletes: v.edits == ImportEditsAndDeletes, check: config.CheckEdit, verified: v.Synced != outdated,
		idPrefix: fmt.Sprintf("edit-%d-%s-", v.st.fence.Number, v.st.fence.Token), stamped: map[string]bool{},
	}
	r.editable = slices.DeleteFunc(slices.Clone(v.sheets.Columns), func(name string) bool {
		return name == canonical.keyHeader || name == versionHeader
	})
	if r.check == nil && config.Edits.imports() {
		r.check = sameTypes(canonical, r.editable)
	}
	return r
}

func (r *review) run() []manualEdit {
	r.readStamps()
	for _, row := range r.visible.order {
		switch current := r.canonical.rows[row.key]; {
		case r.visible.rows[row.key] != row:
			r.flag(row, "another row has the same key")
		case current == nil:
			r.extraRow(row)
		default:
			r.commonRow(row, current)
		}
	}
	for _, current := range r.canonical.order {
		if r.visible.rows[current.key] == nil {
			r.missingRow(current)
		}
	}
	return r.edits
}

func (r *review) stampAt(at int) rowStamp { return parseStamp(r.visible.at(at, stampHeader)) }

// readStamps fills in stamped. Of rows with the same key, it makes the stamped one the original.
func (r *review) readStamps() {
	for at := r.visible.tab.Last(); at > 1; at-- {
		filled := func(name string) bool { return name != versionHeader && r.visible.at(at, name) != nil }
		if stamp := r.stampAt(at); stamp != "" && slices.ContainsFunc(r.shared, filled) {
			r.stamped[stamp.part(0)] = true
		}
	}
	for _, row := range slices.Backward(r.visible.order) {
		if r.stampAt(row.at).of(row.key) {
			r.visible.rows[row.key] = row
		}
	}
}

// entered returns the cells of a row that differ both from the table and from what was synced.
func (r *review) entered(row *tableRow, current Row) Row {
	stamp, cells := r.stampAt(row.at), Row{}
	for i, name := range r.editable {
		v := r.visible.at(row.at, name)
		if v == current[name] || v == nil && !r.verified || stamp.of(row.key) && stamp.holds(i, v) {
			continue
		}
		cells[name] = v
	}
	return cells
}

// commonRow reviews a row that is in the sheet and in the table.
func (r *review) commonRow(row, current *tableRow) {
	fields := r.canonical.writable(current, r.shared)
	had, stamp := r.stampAt(row.at), newStamp(row.key, current.version, r.editable, fields)
	entered, problem := r.entered(row, fields), ""
	r.stale = r.stale || !had.matches(stamp) && r.changes[row.key] == ""
	switch {
	case len(entered) == 0:
	case !had.matches(stamp):
		problem = "the table has another version of this row"
	default:
		problem = r.propose(row, current, entered)
	}
	if problem == "" {
		maps.Copy(fields, entered) // They stay until they are saved.
	} else {
		fields[noteHeader] = rejection(problem, entered)
	}
	fields[stampHeader] = string(stamp)
	if r.visible.showRow(row.key, fields); row.write != nil {
		row.write[stampHeader] = string(stamp) // If the cells reach another row, the stamp exposes them.
	}
}

// extraRow reviews a row whose key is not in the table.
func (r *review) extraRow(row *tableRow) {
	stamp, entered := r.stampAt(row.at), r.entered(row, nil)
	ours := append(slices.Clip(r.shared), stampHeader)
	reject := func(problem string) {
		entered[r.visible.keyHeader] = row.key
		row.clear(ours)
		row.write[noteHeader] = rejection(problem, entered)
	}
	r.stale = r.stale || stamp.of(row.key) && r.changes[row.key] == ""
	switch {
	case stamp.of(row.key) && len(entered) == 0:
		r.visible.dropRow(row, ours)
	case stamp.of(row.key) || r.changes[row.key] != "":
		reject("the row was deleted from the table")
	case r.changes == nil && stamp != "", !r.verified && len(r.stamped) == 0:
		reject("this may be an old copy of a deleted row; enter it again")
	default:
		if problem := r.propose(row, nil, entered); problem != "" {
			r.flag(row, problem)
		}
	}
}

// missingRow reviews a row of the table that is not in the sheet. In doubt it is restored.
func (r *review) missingRow(current *tableRow) {
	fields := r.canonical.writable(current, r.shared)
	switch change := r.changes[current.key]; {
	case r.changes == nil || change == OpInsert: // It may never have been in the sheet.
	case !r.deletes:
		fields[noteHeader] = "Restored: rows cannot be deleted in this sheet."
	case change != "" || r.stale || r.stamped[digest(current.key)]:
		fields[noteHeader] = "Restored: the row or the sheet has changed meanwhile. Delete it again if you meant to."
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
func (r *review) propose(row, current *tableRow, entered Row) (problem string) {
	if _, ok := r.visible.fieldsAt(row.at, slices.Collect(maps.Keys(entered))); !ok {
		return "a formula has an error"
	}
	name, key := r.canonical.name, r.canonical.keyHeader
	fields := maps.Clone(entered)
	var whole Row
	var task Task
	if current == nil {
		whole = r.visible.writable(row, r.shared)
		fields[key], fields[versionHeader] = whole[key], 1.0
		task = Insert(r.nextID(), name, key, fields)
	} else {
		whole = r.canonical.writable(current, r.shared)
		version, _ := ecma.Finite(current.version)
		fields[key], fields[versionHeader] = whole[key], version+1
		task = Update(r.nextID(), name, key, version, fields)
	}
	maps.Copy(whole, fields)
	edit := manualEdit{single(task), row.at, newStamp(row.key, whole[versionHeader], r.editable, whole)}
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

// flag notes why a new row is not saved. The row stays, because it may be unfinished.
func (r *review) flag(row *tableRow, problem string) {
	if note := rejection(problem, nil); r.visible.at(row.at, noteHeader) != note {
		row.write = Row{noteHeader: note}
	}
}

// rejection returns the note for a rejected edit, shortened to fit a cell.
func rejection(problem string, entered Row) string {
	var cells []string
	for _, name := range slices.Sorted(maps.Keys(entered)) {
		text, ok := ecma.String(entered[name])
		if !ok {
			text = fmt.Sprint(entered[name])
		}
		cells = append(cells, name+" = "+cmp.Or(text, "(blank)"))
	}
	note := "Not saved: " + problem + "."
	if len(cells) > 0 {
		note += " You entered: " + strings.Join(cells, "; ")
	}
	if length(note) > maxCell {
		note = note[:maxCell]
	}
	return strings.ToValidUTF8(strings.ReplaceAll(note, "\x00", ""), "")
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
