package postgres

import (
	"context"
	"fmt"
)

// garblesText returns a row if the server takes the UTF-8 that pgx sends for other characters. pgx leaves client_encoding at
// the encoding of the database. Nothing is converted if either of the two is SQL_ASCII.
const garblesText = `
SELECT FROM current_setting('client_encoding') AS client, current_setting('server_encoding') AS server
WHERE client <> 'UTF8' AND server <> 'SQL_ASCII' AND (client, server) <> ('SQL_ASCII', 'UTF8')`

// checkEncoding fails if a user's table would get garbled keys and IDs. It does so only while the store is empty, because
// the cure would hide the keys that any kind already has.
func (e engine) checkEncoding(ctx context.Context) error {
	var garbles bool
	if _, err := e.query(ctx, statement{sql: garblesText, each: noteRow(&garbles)}); err != nil || !garbles {
		return err
	}

	if used, err := e.holdsKeys(ctx); err != nil || used {
		return err
	}
	return fmt.Errorf("%w: keys are UTF-8, but the session's encoding is another: give Open a pool of its own with "+
		"client_encoding=UTF8, and convert any keys and IDs that a Go program has written to the table without that", ErrUnsafe)
}

// holdsKeys reports whether any kind has a record, a row or a log that the role may read.
func (d *DB) holdsKeys(ctx context.Context) (bool, error) {
	for _, name := range []string{"record", "view_row", "log"} {
		table := quoted(d.config.Schema) + "." + name

		allowed, err := maySelect(ctx, d.pool, table, "kind")
		if err != nil {
			return false, err
		}
		if !allowed {
			continue
		}

		var found bool
		if _, err := d.query(ctx, statement{sql: "SELECT FROM " + table + " LIMIT 1", each: noteRow(&found)}); err != nil || found {
			return found, err
		}
	}
	return false, nil
}
