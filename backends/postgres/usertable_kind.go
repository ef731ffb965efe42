package postgres

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/stable/hint"
)

// Two stored facts keep a kind of [OpenTable] from being taken for a bundled one (ADR 0132). Later releases must read both.
//
//   - The claim is a record with the empty kind, which no release lists or opens. Its key is the kind, and its body a [claim].
//   - The tag is one more field in the body of each record of the kind. No release's outbox decodes an unknown field, so
//     the tag also stops the processes that know nothing of the claim.

type claim struct {
	Table string `json:"table"`
}

const (
	tagField = "rowsInTable"
	// tagPrefix takes the place of the opening brace of a body.
	tagPrefix = `{"` + tagField + `":true,`

	movingRows = "see docs/rows.md#moving-rows-to-a-typed-table"
)

var (
	errNoOutbox = failure.New("postgres: the engine of OpenTable stores only the records of an outbox")
	errUntagged = fmt.Errorf("%w: a program has written the key without OpenTable, so its rows are not in the table: %s",
		backends.ErrUndecodable, movingRows)
)

// tagged returns the stored form of an outbox's body.
func tagged(body []byte) ([]byte, error) {
	if !bytes.HasPrefix(body, []byte(`{"`)) {
		return nil, &backends.Error{Class: backends.ErrRefused, Err: errNoOutbox}
	}
	return slices.Concat([]byte(tagPrefix), body[1:]), nil
}

// untagged returns record with the body that its outbox has written.
func untagged(record durable.StoredRecord) (durable.StoredRecord, error) {
	if record.Fence == 0 {
		return record, nil
	}
	if rest, ok := bytes.CutPrefix(record.Body, []byte(tagPrefix)); ok {
		record.Body = slices.Concat([]byte("{"), rest)
		return record, nil
	}

	// An edit with the functions of jsonb reorders the fields.
	var fields map[string]json.RawMessage
	if json.Unmarshal(record.Body, &fields) != nil {
		return record, nil // The outbox reports the damage.
	}
	if fields[tagField] == nil {
		return durable.StoredRecord{}, &backends.Error{Class: backends.ErrRefused, Err: errUntagged}
	}

	delete(fields, tagField)
	record.Body, _ = json.Marshal(fields) // They were decoded from JSON.
	return record, nil
}

// tableKinds has the claims that a DB has seen.
type tableKinds struct {
	tables sync.Map // The name of a table, by its kind.
}

func (k *tableKinds) load(ctx context.Context, pool *pgxpool.Pool, schema string) error {
	var kind string
	var body []byte
	rows, _ := pool.Query(ctx, "SELECT key, body FROM "+quoted(schema)+".record WHERE kind = ''")
	_, err := pgx.ForEachRow(rows, []any{&kind, &body}, func() error {
		k.tables.Store(kind, tableOfClaim(body))
		return nil
	})

	if hasSQLState(err, "42501") { // The role may only use logs.
		return nil
	}
	return err
}

// tableOfClaim returns a name that is only for messages, so a damaged claim still counts.
func tableOfClaim(body []byte) string {
	var c claim
	_ = json.Unmarshal(body, &c)
	return cmp.Or(c.Table, "(unknown)")
}

var _ hint.TableKind[durable.StoredRecord] = engine{}

// TableOfRows implements [hint.TableKind].
func (e engine) TableOfRows() string {
	value, _ := e.tableKinds.tables.Load(e.kind)
	table, _ := value.(string)
	return table
}

// ReadTableRecord implements [hint.TableKind].
func (e engine) ReadTableRecord(ctx context.Context, key string) (durable.StoredRecord, error) {
	record, err := e.readStored(ctx, key)
	if err != nil {
		return record, err
	}
	return untagged(record)
}

// checkBundled refuses a request for records or rows if the kind belongs to a table.
func (e engine) checkBundled() error {
	table := e.TableOfRows()
	if table == "" {
		return nil
	}

	text := fmt.Sprintf("postgres: the kind %s has its rows in the table %s: open it with OpenTable", e.kind, table)
	return &backends.Error{Class: backends.ErrRefused, Err: failure.New(text)}
}

// claimFor gives the kind to table. The claim comes last, so the next call finishes what an interrupted one has left.
func (e engine) claimFor(ctx context.Context, table string) error {
	claims := engine{DB: e.DB}
	stored, err := claims.readStored(ctx, e.kind)
	if err == nil && stored.Fence == 0 {
		err = e.takeOverRecords(ctx)
	}
	if err != nil {
		return err
	}

	if tableOfClaim(stored.Body) != table {
		body, _ := json.Marshal(claim{table})
		_, err = claims.commitStored(ctx, e.kind, stored.Fence, durable.StoredRecord{Body: body})
		if err != nil && !failure.IsConflict(err) { // Another process has been faster.
			return err
		}
	}

	e.tableKinds.tables.Store(e.kind, table)
	return nil
}

const (
	// Arguments: kind. It returns whether the kind has bundled rows, and whether its first record is not an outbox's.
	surveyKind = `
SELECT EXISTS (SELECT FROM SCHEMA.view_row WHERE kind = $1::text), coalesce((
	SELECT view IS NOT NULL OR substr(body, 1, 2) <> '{"' OR position('"version":' IN body) = 0 OR position('"state":' IN body) = 0
	FROM SCHEMA.record WHERE kind = $1::text ORDER BY key LIMIT 1
), false)`

	// Arguments: kind, keys. The new fence keeps an old process from overwriting the tag from its cache.
	tagRecords = `
UPDATE SCHEMA.record SET fence = nextval('SCHEMA.fence'), body = '` + tagPrefix + `'::bytea || substr(body, 2)
FROM unnest($2::text[]) WITH ORDINALITY AS op (key), LATERAL (SELECT $1::text, op.key OFFSET 0) AS asked (kind, key)
WHERE record.kind = ANY (ARRAY[asked.kind]) AND record.key = asked.key
	AND substr(body, 1, 2) = '{"' AND position('` + tagPrefix + `' IN body) <> 1`
)

// takeOverRecords tags the records of an outbox whose rows have been moved to the table.
func (e engine) takeOverRecords(ctx context.Context) error {
	if err := e.checkMoved(ctx); err != nil {
		return err
	}

	sql := placeholdersOf(e.config.Schema).Replace(tagRecords)
	for from := ""; ; {
		keys, next, err := e.listKeys(ctx, e.sql.keys, from)
		if err == nil && len(keys) > 0 {
			err = e.transact(ctx, statement{sql: sql, args: []any{e.kind, keys}})
		}
		if err != nil {
			return err
		}

		if next == "" {
			return e.checkMoved(ctx) // The old program may have been running.
		}
		from = next
	}
}

func (e engine) checkMoved(ctx context.Context) error {
	var hasRows, hasOtherRecords bool
	scan := func(rows pgx.Rows) error { return rows.Scan(&hasRows, &hasOtherRecords) }
	_, err := e.query(ctx, statement{placeholdersOf(e.config.Schema).Replace(surveyKind), []any{e.kind}, scan})

	switch {
	case err != nil:
		return err
	case hasOtherRecords:
		return errors.New("the kind " + e.kind + " has records that are not those of an outbox: choose another kind")
	case hasRows:
		return fmt.Errorf("the kind %s has bundled rows, whose IDs would be forgotten: choose another kind, or %s", e.kind, movingRows)
	}
	return nil
}
