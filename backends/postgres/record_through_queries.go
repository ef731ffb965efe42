package postgres

import "strings"

// throughQueries has the statements that commit records together with their rows. They follow the rules of [queries].
// Each returns the number and the new fence of the operations that have succeeded, and inserts only their rows.
//
// The server builds every node of a plan again for each run, and a sort, a hash join or a function in FROM also copies each
// of its rows. These statements therefore have none of the three. Their callers sort the operations, arrays are unnested in
// a select list, and a single key or row has a statement without the nodes that only several need.
type throughQueries struct {
	// Arguments: kinds, keys, fences, bodies; and for the rows: the numbers of their operations, ids, bodies. The
	// operations and their rows are in the order of the keys. Of several operations for one key, only the first takes part.
	create string

	// The arguments are those of create. Those of unread end with whether each operation has skipped its read.
	manyKeys updateQueries
	// Arguments: kind, key, fence, body; and for the rows: ids, bodies.
	oneKey updateQueries
	// Arguments: kind, key, fence, body; and for the row: id, body.
	oneRow updateQueries
}

// updateQueries has the two variants of a statement that updates records.
type updateQueries struct {
	read string

	// unread also checks what a skipped read would have shown: that no ID has a row, and that no writers are taking turns
	// on the key. An operation's fence is older than the statement's snapshot, and is that of a record without waiting
	// rows. So if the record still has that fence, the snapshot has a row for every input that it has accepted.
	unread string
}

// of returns the variant for a statement that has only op.
func (q updateQueries) of(op *throughOp) string {
	if op.unread {
		return q.unread
	}
	return q.read
}

// newThroughQueries takes the result of [rowClauses.placeholders].
//
// INSERT_NEW is cheaper than INSERT_ADDED, but may fail for a row that exists. That is harmless wherever a refused write
// ends up in a statement with INSERT_ADDED: after a bisection, after it has left its round, or after its caller has read.
func newThroughQueries(r *strings.Replacer) throughQueries {
	statement := func(stored, added, insert string) string {
		return r.Replace(stored + `, added (kind, key, id, body) AS (` + added + `), written AS (
	` + insert + `
)
SELECT n, fence FROM stored`)
	}

	return throughQueries{
		create: statement(createMany, rowsOfMany, "INSERT_ADDED"),

		manyKeys: updateQueries{
			read:   statement(updateMany("true"), rowsOfMany, "INSERT_NEW"),
			unread: statement(updateMany(manyMaySkipReads), rowsOfMany, "INSERT_NEW"),
		},
		oneKey: updateQueries{
			read:   statement(updateOne("true"), rowsOfOne, "INSERT_ADDED"),
			unread: statement(updateOne(oneMaySkipRead(idsOfOne)), rowsOfOne, "INSERT_NEW"),
		},
		oneRow: updateQueries{
			read:   statement(updateOne("true"), onlyRow, "INSERT_ONE_ADDED"),
			unread: statement(updateOne(oneMaySkipRead(onlyID)), onlyRow, "INSERT_ONE_NEW"),
		},
	}
}

// createMany, updateMany and updateOne begin a statement. They end with the query stored, which has the number and the new
// fence of each record that they have written.
const createMany = `
WITH op AS MATERIALIZED (
	SELECT DISTINCT ON (kind COLLATE "C", key COLLATE "C") *
	FROM unnest($1::text[], $2::text[], $3::bigint[], $4::bytea[]) WITH ORDINALITY AS op (kind, key, fence, body, n) ` + inKeyOrder + `
), created AS (
	INSERT INTO SCHEMA.record (kind, key, fence, behind, body)
	SELECT kind, key, nextval('SCHEMA.fence'), false, body FROM op
	ON CONFLICT (kind, key) DO NOTHING
	RETURNING kind, key, CREATED_FENCE AS fence
), stored AS (
	SELECT n, created.fence FROM created JOIN op USING (kind, key)
)`

// updateMany updates the records of those operations for which an SQL condition holds.
func updateMany(condition string) string {
	fence := fenceWithSalt("op.salt")

	return `
WITH stored AS (
	UPDATE SCHEMA.record SET fence = nextval('SCHEMA.fence'), body = op.body
	FROM (
		SELECT unnest($1::text[]), unnest($2::text[]), unnest($3::bigint[]), unnest($4::bytea[]), ` + numbersOfOps + `, (SELECT SALT)
	) AS op (kind, key, fence, body, n, salt)
	WHERE record.kind = ANY (ARRAY[op.kind]) AND record.key = op.key AND ` + fence + ` = op.fence AND ` + condition + `
	RETURNING n, ` + fence + ` AS fence
)`
}

// updateOne updates the record of the only operation, if an SQL condition holds.
func updateOne(condition string) string {
	return `
WITH stored AS (
	UPDATE SCHEMA.record SET fence = nextval('SCHEMA.fence'), body = $4::bytea
	FROM (SELECT $1::text, $2::text, 1) AS op (kind, key, n)
	WHERE record.kind = op.kind AND record.key = op.key AND RECORD_FENCE = $3::bigint AND ` + condition + `
	RETURNING n, RECORD_FENCE AS fence
)`
}

// These queries return the kind, the key, the ID and the body of each row whose record is in stored. They keep the order of
// the arguments, and return no row until all records are written.
const (
	rowsOfMany = `
	SELECT ($1::text[])[n], ($2::text[])[n], id, body
	FROM (SELECT unnest($5::int[]), unnest($6::text[]), unnest($7::bytea[])) AS row (n, id, body)
	WHERE n = ANY (ARRAY(SELECT n::int FROM stored))`

	rowsOfOne = `SELECT $1::text, $2::text, id, body FROM (SELECT unnest($5::text[]), unnest($6::bytea[]) FROM stored) AS row (id, body)`
	onlyRow   = `SELECT $1::text, $2::text, $5::text, $6::bytea FROM stored`
)

// manyMaySkipReads is the condition of updateMany that makes the checks of [updateQueries.unread].
const manyMaySkipReads = `(NOT ($8::bool[])[n] OR (n <> ALL (ARRAY(
		SELECT n FROM (
			SELECT n, ($1::text[])[n], ($2::text[])[n], id FROM (SELECT unnest($5::int[]), unnest($6::text[])) AS row (n, id)
			WHERE ($8::bool[])[n]
		) AS asked (n, kind, key, id), LATERAL (PROBE_ASKED) AS found
	)) AND NOT ` + contended + `))`

// oneMaySkipRead returns the condition of updateOne that makes the same checks. ids is idsOfOne or onlyID.
func oneMaySkipRead(ids string) string {
	return `NOT ` + contended + ` AND NOT EXISTS (
		SELECT FROM (SELECT $1::text, $2::text, id FROM (` + ids + `) AS row (id)) AS asked (kind, key, id), LATERAL (PROBE_ASKED) AS found
	)`
}

const (
	idsOfOne = `SELECT unnest($5::text[])`
	onlyID   = `SELECT $5::text`
)
