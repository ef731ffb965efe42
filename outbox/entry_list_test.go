package outbox

import (
	"slices"
	"strconv"
	"testing"

	"pgregory.net/rapid"
)

// Entries are added to older lists too, as when a batch is stepped again.
func TestAnEntryListNeverChanges(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const ids = 100
		lists, models := []entryList[int]{{}}, [][]Entry[int]{nil}

		for row := range rapid.IntRange(1, 150).Draw(t, "additions") {
			from := len(lists) - 1 - rapid.IntRange(0, min(row, 2)).Draw(t, "lists back")
			id := strconv.Itoa(rapid.IntRange(0, ids-1).Draw(t, "ID"))

			model := slices.Clone(models[from])
			if !slices.Contains(idsOf(model), id) {
				model = append(model, Entry[int]{ID: id, Row: row})
			}
			lists, models = append(lists, lists[from].with(id, row)), append(models, model)
		}

		for i, list := range lists {
			if got := list.entries(); !slices.Equal(got, models[i]) {
				t.Fatalf("list %d: got %v, want %v", i, got, models[i])
			}
			for _, entry := range models[i] {
				if row, found := list.find(entry.ID); !found || row != entry.Row {
					t.Fatalf("list %d: got %d, %t for %v", i, row, found, entry)
				}
			}
			if _, found := list.find(strconv.Itoa(ids)); found {
				t.Fatalf("list %d has an ID that was never added", i)
			}
		}
	})
}
