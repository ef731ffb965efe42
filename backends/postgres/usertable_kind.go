package postgres

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"sync"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/postgres/internal/columns"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/store/bundled"
)

// Two stored facts keep a kind of [OpenTable] from being taken for a bundled one (outbox/DESIGN.md#claim-and-tag).
// Later releases must read both.
//
//   - The claim is a record with the empty kind, which no release lists or opens. Its key is the kind, and its body a [claim].
//   - The tag is one more field in the body of each record of the kind. No release's outbox decodes an unknown field, so
//     the tag also stops the processes that know nothing of the claim.

type claim struct {
	Table   string `json:"table"`
	Adopted bool   `json:"adopted,omitempty"` // See [engine.isAdopted].
}

// tableKinds has the claims that a DB has seen.
type tableKinds struct {
	tables sync.Map // The name of a table, by its kind.
}

// load reads the claims, unless the role is only for logs.
func (k *tableKinds) load(ctx context.Context, pool *pgxpool.Pool, schema string) error {
	allowed, err := maySelect(ctx, pool, quoted(schema)+".record", "kind", "key", "body")
	if err != nil || !allowed {
		return err
	}

	var kind string
	var body []byte
	rows, _ := pool.Query(ctx, "SELECT key, body FROM "+quoted(schema)+".record WHERE kind = ''")
	_, err = pgx.ForEachRow(rows, []any{&kind, &body}, func() error {
		k.tables.Store(kind, tableOfClaim(body))
		return nil
	})
	return err
}

// maySelect reports whether the role may read these columns. Just trying would put an error into the server's log.
func maySelect(ctx context.Context, db Tx, table string, columns ...string) (allowed bool, err error) {
	const sql = `SELECT bool_and(has_column_privilege($1::text, name, 'SELECT')) FROM unnest($2::text[]) AS name`
	err = db.QueryRow(ctx, sql, table, columns).Scan(&allowed)
	return allowed, err
}

// claimOf returns the zero value for a body that is absent or damaged.
func claimOf(body []byte) (c claim) {
	_ = json.Unmarshal(body, &c)
	return c
}

// tableOfClaim returns a name that is only for messages, so a damaged claim still counts.
func tableOfClaim(body []byte) string { return cmp.Or(claimOf(body).Table, "(unknown)") }

var _ bundled.TableKind = engine{}

// TableOfRows implements [bundled.TableKind].
func (e engine) TableOfRows() string {
	value, _ := e.tableKinds.tables.Load(e.kind)
	table, _ := value.(string)
	return table
}

// ReadTableRecord implements [bundled.TableKind].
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

	text := fmt.Sprintf("postgres: the kind %s has its rows in the table %q: open it with OpenTable", e.kind, table)
	return &backends.Error{Class: backends.ErrRefused, Err: failure.New(text)}
}

// claimFor gives the kind to the table of layout. shared is [Table].SharedKind.
func (e engine) claimFor(ctx context.Context, layout *columns.Layout, shared bool) (claim, error) {
	for {
		next, err := e.tryClaim(ctx, layout, shared)
		if failure.IsConflict(err) { // Another process has been faster, perhaps with another table.
			continue
		}

		if err == nil {
			e.tableKinds.tables.Store(e.kind, next.Table)
		}
		return next, err
	}
}

// tryClaim stores the claim last, so the next call finishes what an interrupted one has left.
func (e engine) tryClaim(ctx context.Context, layout *columns.Layout, shared bool) (claim, error) {
	claims := engine{DB: e.DB}
	stored, err := claims.readStored(ctx, e.kind)
	if err != nil {
		return claim{}, err
	}
	previous, next := claimOf(stored.Body), claim{Table: layout.Name()}

	switch {
	case stored.Fence == 0:
		err = e.prepareFirstClaim(ctx)
	case !shared && previous.Table != "" && previous.Table != next.Table:
		err = e.checkNoOtherTable(ctx, previous.Table, next.Table)
	}
	if err != nil {
		return claim{}, err
	}

	next.Adopted, err = e.isAdopted(ctx, layout, previous, shared)
	if err != nil {
		return claim{}, fmt.Errorf("look for rows from before the outbox: %w", err)
	}

	if next != previous {
		body, _ := json.Marshal(next)
		_, err = claims.commitStored(ctx, e.kind, stored.Fence, durable.StoredRecord{Body: body})
	}
	return next, err
}

func (e engine) prepareFirstClaim(ctx context.Context) error {
	if err := e.checkEncoding(ctx); err != nil {
		return err
	}
	return e.takeOverRecords(ctx)
}
