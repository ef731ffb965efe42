package sheets

import (
	"log/slog"
	"slices"

	"github.com/goferry/goferry/backends/sheets/internal/ecma"
	"github.com/goferry/goferry/backends/sheets/internal/fence"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// editedError says that rows differ from what the last commit wrote, which has the number commit.
type editedError struct{ commit int64 }

func (e *editedError) Error() string { return "sheets: rows differ from what the last commit wrote" }

// noteEdit counts an edit by a person. The next commit adds it to the fence row. The next read is
// cold, and takes the rows of the given commit as they are. A service that alters values or returns
// old tables looks the same, so the warning names both causes.
func (q *Queue) noteEdit(commit int64) {
	slog.Warn("sheets: an internal sheet is not as it was written, so a transaction may be lost; if nobody has edited it, run sheetsq probe",
		"spreadsheet", q.id)

	q.mu.Lock()
	defer q.mu.Unlock()
	q.edited++
	q.previous = nil
	q.last, q.edit = nil, max(q.edit, commit)
}

// trust returns an error if rows are not intact, unless that edit of the last commit has been
// counted.
func (q *Queue) trust(f fence.State, intact bool) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if intact || q.edit == f.Number {
		return nil
	}
	return &editedError{f.Number}
}

// intact reports whether the rows of last are where they were, and whether those that the last
// commit wrote have its checksum. The view shows the rows from the row from on. When it does not
// show all that the checksum covers, the checksum is not compared.
func (q *Queue) intact(f fence.State, tab *grid.Tab, from int, last *state) bool {
	for _, r := range last.rows {
		if id, _ := ecma.String(tab.At(r.at, columnTaskID)); r.at >= from && id != r.task.ID {
			return false
		}
	}
	shown := int(f.CheckedFrom) >= from || f.CheckedFrom == last.fence.CheckedFrom && f.CheckedTo == last.fence.CheckedTo
	if f.CheckedFrom > 0 && !shown {
		return true
	}
	return f.Intact(checkedCells(f, tab))
}

// checkedCells returns the cells that the checksum of the last commit covers.
func checkedCells(f fence.State, tab *grid.Tab) [][]any {
	var cells [][]any
	for at := f.CheckedFrom; at > 0 && at <= f.CheckedTo; at++ {
		cells = append(cells, tab.Row(int(at), len(queueHeader)))
	}
	return cells
}

// undisturbed reports whether the keys around the rows written to the table are those that must
// stand there. Others do if a person moved rows between the read and the write.
func (t *table) undisturbed(view *grid.View) bool {
	tab := view.Tabs[t.tab.Title]
	if tab == nil {
		return true
	}
	touched, keys := t.aftermath()
	for _, at := range touched {
		want, known := keys[at]
		if got, _ := ecma.String(tab.At(at, t.columns[t.keyHeader])); known && got != want {
			return false
		}
	}
	return true
}

// undisturbed reports whether the neighbours of the rows written to the queue are those that must
// stand there. If a person moved rows between the read and the write, the neighbours have other
// ids, or ids that the commit wrote elsewhere.
func undisturbed(tab *grid.Tab, st *state, ch change) bool {
	_, from, to := ch.checksumCells()
	if tab == nil || from == 0 {
		return true
	}
	ids := map[int]string{1: queueHeader[columnTaskID], st.tail + len(ch.added) + 1: ""}
	for _, r := range st.rows {
		ids[r.at] = r.task.ID
	}
	ours := map[string]bool{}
	for _, r := range slices.Concat(ch.rows, ch.added) {
		ids[r.at] = r.task.ID
		ours[r.task.ID] = true
	}
	for _, at := range []int{from - 1, to + 1} {
		got, _ := ecma.String(tab.At(at, columnTaskID))
		want, known := ids[at]
		if known && got != want || !known && ours[got] {
			return false
		}
	}
	return true
}
