package postgres

import (
	"context"
	"fmt"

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

// checkNoOtherTable fails if the kind would pass to table from another one that still exists.
func (e engine) checkNoOtherTable(ctx context.Context, previous, table string) error {
	var separate bool
	scan := func(rows pgx.Rows) error { return rows.Scan(&separate) }

	_, err := e.query(ctx, statement{isSeparateTable, []any{previous, table}, scan})
	if err != nil || !separate {
		return err
	}
	return fmt.Errorf("the kind %s has the states of the table %s. "+
		"If the schema %s was copied together with this table, and the original still uses that one, leave it alone, "+
		"and set Table.SharedKind here for one start. "+
		"If you have moved all its rows here, and no program uses it any more, rename that table. "+
		"If the two never have the same key, set Table.SharedKind for both. "+
		"Otherwise give this table a new kind, and that one too if both have been written under this kind. "+
		"A new kind has no states, so a table with rows then needs outbox.StartFrom", e.kind, previous, e.config.Schema)
}
