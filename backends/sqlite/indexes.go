package sqlite

import (
	"context"
	"slices"
	"strings"
)

// uniqueIndex is an index that keeps the rows of one of the store's tables from being stored twice.
type uniqueIndex struct {
	table   string
	columns []string
	version int // The first schema version that has it.
}

// uniqueIndexes are all those that the migrations create. A primary key that is the rowid has no index.
var uniqueIndexes = []uniqueIndex{
	{"record", []string{"kind", "key"}, 1},
	{"row", []string{"kind", "key", "id"}, 1},
	{"deleted", []string{"kind"}, 1},
	{"log", []string{"kind", "key"}, 1},
	{"entry", []string{"log", "pos"}, 1},
	{"entry", []string{"log", "id"}, 1},
	{"log_view", []string{"kind", "name"}, 1},
	{"mark", []string{"log", "view"}, 1},
	{"left_out", []string{"log", "view", "pos"}, 1},
	{"mark_stall", []string{"log", "view"}, 2},
}

func (u uniqueIndex) String() string { return u.table + " (" + strings.Join(u.columns, ", ") + ")" }

// checkIndexes fails with [ErrUnsafe] if the file lacks a unique index of its schema version.
func checkIndexes(ctx context.Context, db querier, version int) error {
	if version > len(migrations) { // A later version may have other tables.
		return nil
	}

	var missing []string

	for _, index := range uniqueIndexes {
		exists, err := index.exists(ctx, db)
		if err != nil {
			return err
		}

		if !exists && index.version <= version {
			missing = append(missing, index.String())
		}
	}

	if len(missing) == 0 {
		return nil
	}

	return &damageError{"there is no unique index on " + strings.Join(missing, ", ") +
		", so rows may be duplicated: restore a backup, or create the indexes again (see docs/operations.md)"}
}

// damageError is [ErrUnsafe] for a damaged file. The text of ErrUnsafe itself would blame the connection.
type damageError struct{ reason string }

func (e *damageError) Error() string { return "the file is damaged: " + e.reason }
func (e *damageError) Unwrap() error { return ErrUnsafe }

// exists reports whether a unique index over all rows has exactly the columns of u, in any order.
func (u uniqueIndex) exists(ctx context.Context, db querier) (exists bool, err error) {
	// An expression has no name.
	const query = `SELECT EXISTS (
		SELECT 1 FROM pragma_index_list(?1) AS list WHERE list."unique" AND NOT list.partial
		AND ?2 = (SELECT group_concat(lower(coalesce(name, '?')), ' ' ORDER BY lower(name)) FROM pragma_index_info(list.name))
	)`

	sorted := strings.Join(slices.Sorted(slices.Values(u.columns)), " ")
	err = db.QueryRowContext(ctx, query, u.table, sorted).Scan(&exists)

	return exists, err
}
