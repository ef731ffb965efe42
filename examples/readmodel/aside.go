package readmodel

import (
	"context"
	"encoding/json"

	"github.com/jackc/pgx/v5"

	"github.com/goferry/goferry/outbox"
)

// SetAside gives up on a waiting line that the table will never take. When the table next rejects it, in any process,
// the line moves from the outbox to line_set_aside. Its posting stays booked, and its duplicates are still found.
//
// This is left to an operator, because a wrong constraint would otherwise divert all lines, and no backlog would show it.
func (t *Table) SetAside(ctx context.Context, account, id string) error {
	_, err := t.exec(ctx, `INSERT INTO line_set_aside (account, id) VALUES ($1, $2) ON CONFLICT DO NOTHING`, account, id)
	return err
}

// moveAside stores a rejected line if [Table.SetAside] has asked for that, and reports whether it has. After an error
// the line keeps waiting, with the table's rejection as its cause.
func (t *Table) moveAside(ctx context.Context, account string, entry outbox.Entry[Line]) bool {
	line, err := json.Marshal(entry.Row)
	if err != nil {
		return false
	}

	moved, err := t.exec(ctx, `UPDATE line_set_aside SET line = $3 WHERE account = $1 AND id = $2`, account, entry.ID, line)
	return err == nil && moved == 1
}

const findSetAside = `
	SELECT found.*, (` + awaitStandby + `) FROM unnest($2::text[]) AS asked (id), LATERAL (
		SELECT id, line FROM line_set_aside WHERE account = $1 AND id = asked.id AND line IS NOT NULL OFFSET 0
	) AS found`

func scanSetAside(row pgx.CollectableRow) (outbox.Entry[Line], error) {
	var entry outbox.Entry[Line]
	var line []byte
	if err := row.Scan(&entry.ID, &line, nil); err != nil {
		return entry, err
	}

	err := json.Unmarshal(line, &entry.Row)
	return entry, err
}
