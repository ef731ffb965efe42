package postgres

import (
	"context"
	"fmt"
	"strings"
)

// missingGrants lists the privileges that commits need and the role lacks. A role may be meant only for reading, only
// for records or only for logs. So the privileges for records are required only if the role may INSERT into the table
// record, and those for logs only if it may INSERT into the table log.
const missingGrants = `
SELECT current_user::text, ARRAY(
	SELECT DISTINCT privilege || ' ON ' || CASE WHEN privilege = 'USAGE' THEN 'SEQUENCE ' ELSE '' END || name FROM (VALUES
		('record', 'record', '{SELECT,UPDATE}'), ('record', 'fence', '{USAGE}'),
		('log', 'log', '{SELECT,UPDATE}'), ('log', 'fence', '{USAGE}'), ('log', 'entry', '{SELECT,INSERT}'),
		('log', 'mark', '{SELECT,INSERT,UPDATE}'), ('log', 'log_view', '{SELECT,UPDATE}'), ('log', 'left_out', '{SELECT}')
	) AS needed (writes, name, privileges), unnest(privileges::text[]) AS privilege
	WHERE has_table_privilege($1::text || writes, 'INSERT') AND NOT CASE WHEN privilege = 'USAGE'
		THEN has_sequence_privilege($1::text || name, 'USAGE, UPDATE') ELSE has_any_column_privilege($1::text || name, privilege) END
	ORDER BY 1
)`

// checkGrants fails if the role's commits would be denied, which callers would otherwise learn only after retries.
func checkGrants(ctx context.Context, db Tx, schema string) error {
	var role string
	var missing []string
	err := db.QueryRow(ctx, missingGrants, quoted(schema)+".").Scan(&role, &missing)
	if err != nil || len(missing) == 0 {
		return err
	}

	return fmt.Errorf("permission denied: the role %s lacks %s: grant it SELECT, INSERT, UPDATE and DELETE on all tables of the schema, and USAGE on all sequences",
		role, strings.Join(missing, ", "))
}
