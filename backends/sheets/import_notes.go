package sheets

import (
	"slices"
	"strings"
)

// flag notes why a row is not saved. The row stays, because it may be unfinished.
func (r *review) flag(row *tableRow, problem string) {
	if note := r.rejection(row, problem, nil); r.visible.at(row.at, noteHeader) != note {
		row.write = Row{noteHeader: note}
	}
}

// remove clears a row that is not saved, and repeats in its note what was entered.
func (r *review) remove(row *tableRow, problem string) {
	entered := r.editedColumns(row, nil)
	if row.key != "" {
		entered = append(entered, r.visible.keyHeader)
	}
	note := r.rejection(row, problem, entered)
	r.visible.clear(row, append(slices.Clip(r.shared), stampHeader))
	row.write[noteHeader] = note
}

// The beginnings of notes.
const (
	noteRejected = "Not saved: "
	noteRestored = "Restored: "
)

const problemMoved = "rows or columns may have moved during a sync, which may have overwritten cells or removed a row; see the version history"

// rejection returns the note for a rejected edit, shortened to fit a cell.
func (r *review) rejection(row *tableRow, problem string, entered []string) string {
	var cells []string
	for _, name := range slices.Sorted(slices.Values(entered)) {
		cells = append(cells, name+" = "+r.visible.typed(row.at, name))
	}
	note := noteRejected + problem + "."
	switch old, _ := r.visible.at(row.at, noteHeader).(string); {
	case problem != problemMoved && len(cells) > 0:
		note += " You entered: " + strings.Join(cells, "; ")
	case problem != problemMoved:
	case len(cells) == 0 && strings.HasPrefix(old, note):
		return old
	default: // The person has not touched the row, and may not have read its earlier note yet.
		if len(cells) > 0 {
			note += " The row had: " + strings.Join(cells, "; ") + "."
		}
		note = strings.TrimSpace(note + " " + old)
	}
	if length(note) > maxCell {
		note = note[:maxCell]
	}
	return strings.ToValidUTF8(strings.ReplaceAll(note, "\x00", ""), "")
}
