package postgres

import (
	"context"
	"log/slog"

	"github.com/jackc/pgx/v5"
)

// isSeparateTable returns whether $1 names a table that is neither $2 nor one of its partitions. Both names have a schema.
// A view does not count, because one often takes the old name after a rename.
//
// It locks no table. For $1 it avoids to_regclass, which fails for a schema that the role may not use.
const isSeparateTable = `
SELECT EXISTS (
	SELECT FROM pg_class
	WHERE relname = (parse_ident($1::text))[2]::name
		AND relnamespace = (SELECT oid FROM pg_namespace WHERE nspname = (parse_ident($1::text))[1]::name)
		AND relkind IN ('r', 'p')
		AND oid <> to_regclass($2::text)
		AND to_regclass($2::text) NOT IN (SELECT pg_partition_ancestors(oid))
)`

// warnIfOtherTable warns that the kind passes to table from another one that still exists. A move to a copy looks the
// same, so that is not an error. If it cannot find out, it says nothing.
func (e engine) warnIfOtherTable(ctx context.Context, previous, table string) {
	var separate bool
	scan := func(rows pgx.Rows) error { return rows.Scan(&separate) }

	_, err := e.query(ctx, statement{isSeparateTable, []any{previous, table}, scan})
	if err != nil || !separate {
		return
	}

	slog.WarnContext(ctx, "postgres: the kind was last opened for another table that still exists, so the two share their states; "+
		"if both are in use, give each its own kind or Config.Schema",
		"table", table, "kind", e.kind, "other_table", previous)
}
