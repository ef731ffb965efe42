package postgres

import (
	"strings"

	"github.com/goferry/goferry/backends/postgres/internal/columns"
)

// rowClauses says where the rows are. Each field is a complete query for a placeholder of [rowTableQueries], and may refer
// to the arguments and the named queries of its statement.
//
// The inserts skip a row whose ID its key has already. They sort their rows, so that a statement locks all its records
// before the first row, and two statements cannot deadlock.
type rowClauses struct {
	// These insert waiting rows, for settle, settleOne, put and putSingles.
	insertSettled, insertOfOneSettled, insertUnfenced, insertSingles string
	// These insert the rows of the query added, for [throughQueries]. The second is for a single row.
	insertAdded, insertOneAdded string
	// These do the same, but may fail instead of skipping a row.
	insertNew, insertOneNew string

	// selectAsked returns the id and the body of the row that has asked.kind, asked.key and asked.id.
	selectAsked string
	// probeAsked finds the same row. Its columns mean nothing.
	probeAsked string

	// deleteOfGone deletes the rows of the record in the query gone.
	deleteOfGone string
}

// placeholders returns a replacer that makes a single pass, so a user's name in a clause is never taken for a placeholder.
func (c rowClauses) placeholders(schema string) *strings.Replacer {
	return placeholdersOf(schema,
		"INSERT_SETTLED", c.insertSettled,
		"INSERT_OF_ONE_SETTLED", c.insertOfOneSettled,
		"INSERT_UNFENCED", c.insertUnfenced,
		"INSERT_SINGLES", c.insertSingles,
		"INSERT_ADDED", c.insertAdded,
		"INSERT_ONE_ADDED", c.insertOneAdded,
		"INSERT_NEW", c.insertNew,
		"INSERT_ONE_NEW", c.insertOneNew,
		"SELECT_ASKED", c.selectAsked,
		"PROBE_ASKED", c.probeAsked,
		"DELETE_OF_GONE", c.deleteOfGone)
}

// keysLocked returns an SQL condition that calls the function lock for each kind and key in source, before its query yields a row.
//
// An insert of waiting rows draws all its numbers first. A put locks no record, so without these locks it could meanwhile
// insert the first of the same rows with higher numbers. The locks come after the records, before the rows, and in one
// order, so they cannot deadlock. The seed keeps them apart from [turnLock].
func keysLocked(lock, source string) string {
	return `(SELECT count(` + lock + `(hash)) > 0 FROM (
		SELECT DISTINCT hashtextextended('SCHEMA' || kind || '/' || key, 1) AS hash FROM ` + source + ` ORDER BY hash
	) AS sorted)`
}

// sortedRows returns the rows of the query source in the order of their keys. Its columns are the key, the ID, the body,
// and a number that orders the rows of a key.
func sortedRows(source string) string {
	return `SELECT key, id, body FROM (` + source + `) AS unsorted (key, id, body, seq) ORDER BY key COLLATE "C", seq`
}

// bundledClauses returns the clauses for the table view_row.
func bundledClauses(schema string) rowClauses {
	const askedRow = `SCHEMA.view_row WHERE kind = asked.kind AND key = asked.key AND id = asked.id`

	r := placeholdersOf(schema)
	unfenced := func(lock string) string {
		return r.Replace(`INSERT INTO SCHEMA.view_row (kind, key, id, seq, body)
SELECT kind, key, id, seq, body FROM (
	SELECT kind, key, id, body, nextval('SCHEMA.view_row_seq') AS seq
	FROM unnest($1::text[], $2::text[], $3::text[], $4::bytea[]) AS row (kind, key, id, body)
	WHERE ` + keysLocked(lock, "unnest($1::text[], $2::text[]) AS op (kind, key)") + `
) AS row ORDER BY kind COLLATE "C", key COLLATE "C", id COLLATE "C", seq
ON CONFLICT (kind, key, id) DO NOTHING`)
	}

	clauses := rowClauses{
		insertSettled: r.Replace(`INSERT INTO SCHEMA.view_row (kind, key, id, seq, body)
	SELECT kind, key, id, seq, body FROM settled JOIN (
		SELECT n, id, body, nextval('SCHEMA.view_row_seq') AS seq
		FROM unnest($6::bigint[], $7::text[], $8::bytea[]) AS row (n, id, body)
		WHERE ` + keysLocked("pg_advisory_xact_lock", "settled WHERE n = ANY ($6::bigint[])") + `
	) AS row USING (n) ORDER BY kind, key, id COLLATE "C"
	ON CONFLICT (kind, key, id) DO NOTHING`),

		insertOfOneSettled: r.Replace(`INSERT INTO SCHEMA.view_row (kind, key, id, seq, body)
	SELECT kind, key, id, seq, body FROM settled, (
		SELECT id, body, nextval('SCHEMA.view_row_seq') AS seq FROM unnest($6::text[], $7::bytea[]) AS row (id, body)
		WHERE ` + keysLocked("pg_advisory_xact_lock", "settled WHERE cardinality($6::text[]) > 0") + `
	) AS row ORDER BY id COLLATE "C"
	ON CONFLICT (kind, key, id) DO NOTHING`),

		insertUnfenced: unfenced("pg_advisory_xact_lock"),
		insertSingles:  unfenced("pg_advisory_xact_lock_shared"), // A single row can overtake, but cannot be overtaken.

		insertAdded: r.Replace(`INSERT INTO SCHEMA.view_row (kind, key, id, seq, body)
	SELECT * FROM (SELECT kind, key, id, nextval('SCHEMA.view_row_seq'), body FROM added) AS row
	ORDER BY kind COLLATE "C", key COLLATE "C", id COLLATE "C"
	ON CONFLICT (kind, key, id) DO NOTHING`),

		insertOneAdded: r.Replace(`INSERT INTO SCHEMA.view_row (kind, key, id, seq, body)
	SELECT kind, key, id, nextval('SCHEMA.view_row_seq'), body FROM added
	ON CONFLICT (kind, key, id) DO NOTHING`),

		selectAsked:  r.Replace(`SELECT id, body FROM ` + askedRow),
		probeAsked:   r.Replace(`SELECT FROM ` + askedRow + ` OFFSET 0`),
		deleteOfGone: r.Replace(`DELETE FROM SCHEMA.view_row WHERE kind = $1::text AND key = (SELECT key FROM gone)`),
	}

	clauses.insertNew = clauses.insertAdded
	clauses.insertOneNew = clauses.insertOneAdded
	return clauses
}

// userClauses returns the clauses for a table of [OpenTable]. A key that is looked up comes from the statement's arguments,
// because that of a record has another collation than the user's index.
func userClauses(l *columns.Layout) rowClauses {
	const (
		settled = `SELECT ($2::text[])[n], id, body, seq
			FROM settled JOIN unnest($6::bigint[], $7::text[], $8::bytea[]) WITH ORDINALITY AS added (n, id, body, seq) USING (n)`
		ofOneSettled = `SELECT $2::text, added.* FROM settled, unnest($6::text[], $7::bytea[]) WITH ORDINALITY AS added`
		unfenced     = `SELECT key, id, body, seq
			FROM unnest($1::text[], $2::text[], $3::text[], $4::bytea[]) WITH ORDINALITY AS added (kind, key, id, body, seq)`

		added = `SELECT key, id, body FROM added`
	)

	return rowClauses{
		insertSettled:      l.InsertMissing(sortedRows(settled)),
		insertOfOneSettled: l.InsertMissing(sortedRows(ofOneSettled)),
		insertUnfenced:     l.InsertMissing(sortedRows(unfenced)),
		insertSingles:      l.InsertMissing(sortedRows(unfenced)),

		insertAdded:    l.Insert(added),
		insertOneAdded: l.Insert(added),
		insertNew:      l.InsertNew(added),
		insertOneNew:   l.InsertNew(added),

		selectAsked:  l.Select("asked.key", "asked.id"),
		probeAsked:   l.Probe("asked.key", "asked.id"),
		deleteOfGone: l.Delete("$2::text", "EXISTS (SELECT FROM gone)"),
	}
}
