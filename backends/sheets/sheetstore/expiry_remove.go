package sheetstore

import (
	"context"
	"errors"
	"math/rand/v2"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/internal/ecma"
	"github.com/goferry/goferry/internal/store/rowstore"
)

// A removal reads its rows again, compares them, and deletes them at the versions that it has read. That alone is not safe. Every
// row starts at version 1, so the deletion would also hit a row that another process has put in its place since the comparison.
// There are two ways to rule that out:
//
//  1. The transaction also checks the version of each key's record, which changes when the key is deleted or an ID is used again.
//     That takes one more task per key. The writers of this process share the transaction, and so cannot overtake it. Those of
//     another process can, every time, so it is tried only once.
//  2. One transaction stamps the rows: it raises their versions to a random number, which no later row will have. A second one
//     compares them again, and deletes those that are stamped. Neither involves a record, so no commit conflicts with them.
//     A stamp does not say that a row is old, so one that hits a new row or outlives its process does no harm.
//
// Stamps alone would be simpler. But they take two tasks per row, and until cleanup each task occupies more cells than the row did.

// The range of stamps. A version that counts updates stays below it, and a cell holds 15 digits exactly.
const (
	minStamp int64 = 1e12
	maxStamp int64 = 1e14
)

// errNeedsStamps says that the records cannot guard a removal, which has changed nothing.
var errNeedsStamps = errors.New("sheetstore: the rows must be stamped before their removal")

// oldRow is a row to remove. It shares no bytes with the caller, because a plan may outlast its call.
type oldRow struct {
	key, id, body string
}

// RemoveUnchanged implements [rowstore.Remover].
func (e engine) RemoveUnchanged(ctx context.Context, rows []rowstore.Row) (removed int, err error) {
	for _, part := range e.splitRemoval(rows) {
		n, err := e.removeGuarded(ctx, part)
		if errors.Is(err, errNeedsStamps) {
			n, err = e.removeStamped(ctx, part)
		}
		if err != nil {
			return removed, err
		}
		removed += n
	}
	return removed, nil
}

// splitRemoval returns rows in parts that fit one transaction in either way.
func (e engine) splitRemoval(rows []rowstore.Row) (parts [][]oldRow) {
	var empty snapshot
	total := 0
	for i, row := range rows {
		// The size of a task depends on its key. The rest of the request allows for the differences between operations.
		changes := e.deletions(row.Key, []string{row.ID})
		if i == 0 || row.Key != rows[i-1].Key {
			changes = append(changes, e.touch(row.Key))
		}
		_, size, _ := empty.tasks(changes...) // An invalid change fails its operation later.

		if i == 0 || total+size > maxBytes/2 {
			parts = append(parts, nil)
			total = 0
		}
		total += size

		last := len(parts) - 1
		parts[last] = append(parts[last], oldRow{row.Key, row.ID, string(row.Body)})
	}
	return parts
}

// removeGuarded removes the unchanged rows in a transaction that checks their records, or returns errNeedsStamps.
func (e engine) removeGuarded(ctx context.Context, rows []oldRow) (int, error) {
	needs := e.selectOld(rows)
	for _, row := range rows {
		needs.Keys[e.records] = append(needs.Keys[e.records], encode(row.key))
	}

	tried := false
	var unchanged []oldRow
	err := e.db.writeAfterPause(ctx, e.records, needs, func(seen snapshot) ([]change, error) {
		unchanged = e.unchanged(seen, rows)
		if tried && len(unchanged) > 0 {
			return nil, errNeedsStamps
		}

		tried = true
		return e.guardedDeletions(seen, unchanged)
	})
	if err != nil {
		return 0, err
	}
	return len(unchanged), nil
}

// guardedDeletions returns errNeedsStamps if a record is absent or damaged.
func (e engine) guardedDeletions(seen snapshot, rows []oldRow) (changes []change, err error) {
	guarded := map[string]bool{}
	for _, row := range rows {
		changes = append(changes, e.deletion(row))
		if guarded[row.key] {
			continue
		}

		cells := seen.row(e.records, encode(row.key))
		if _, err := decodeRecord(cells); err != nil || !hasVersion(cells) {
			return nil, errNeedsStamps
		}
		changes = append(changes, e.touch(row.key))
		guarded[row.key] = true
	}
	return changes, nil
}

// removeStamped stamps the unchanged rows, and then removes them. It has a lane of its own, because in that of the writers each of
// their conflicts would repeat all of its tasks.
func (e engine) removeStamped(ctx context.Context, rows []oldRow) (int, error) {
	if err := e.stamp(ctx, rows); err != nil {
		return 0, err
	}

	var deletions []change
	err := e.db.writeAfterPause(ctx, e.rows, e.selectOld(rows), func(seen snapshot) ([]change, error) {
		deletions = nil
		for _, row := range e.unchanged(seen, rows) {
			if e.isStamped(seen, row) {
				deletions = append(deletions, e.deletion(row))
			}
		}
		return deletions, nil
	})
	if err != nil {
		return 0, err
	}
	return len(deletions), nil
}

// stamp keeps existing stamps, so that two removals of the same rows do not overtake each other for ever.
func (e engine) stamp(ctx context.Context, rows []oldRow) error {
	return e.db.writeAfterPause(ctx, e.rows, e.selectOld(rows), func(seen snapshot) (stamps []change, _ error) {
		fields := sheets.Row{columnVersion: stamp(minStamp + rand.N(maxStamp-minStamp))}
		for _, row := range e.unchanged(seen, rows) {
			if !e.isStamped(seen, row) {
				stamps = append(stamps, change{e.rows, rowKey(row.key, row.id), fields})
			}
		}
		return stamps, nil
	})
}

func (e engine) isStamped(seen snapshot, row oldRow) bool {
	version, _ := ecma.Finite(seen.row(e.rows, rowKey(row.key, row.id))[columnVersion])
	return version >= float64(minStamp)
}

// unchanged returns those of rows that seen has, undamaged and with the same body.
func (e engine) unchanged(seen snapshot, rows []oldRow) (same []oldRow) {
	for _, row := range rows {
		current := decodeRemovable(seen.row(e.rows, rowKey(row.key, row.id)))
		if current.Err == nil && string(current.Body) == row.body {
			same = append(same, row)
		}
	}
	return same
}

func (e engine) deletion(row oldRow) change {
	return change{table: e.rows, key: rowKey(row.key, row.id)}
}

func (e engine) selectOld(rows []oldRow) sheets.Selection {
	deletions := make([]change, len(rows))
	for i, row := range rows {
		deletions[i] = e.deletion(row)
	}
	return selectRows(deletions...)
}
