package ctl

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/cmd/ferryctl/internal/stores"
	"github.com/goferry/goferry/internal/store/bundled"
)

// userTable is the name of the table in which a kind of postgres.OpenTable has its rows. It is empty for any other kind.
type userTable string

func userTableOf(engine durable.Engine) userTable {
	if kind, ok := engine.(bundled.TableKind); ok {
		return userTable(kind.TableOfRows())
	}
	return ""
}

// describe quotes the name, which may have any character.
func (t userTable) describe(kind string) string {
	return fmt.Sprintf("the rows of %s are in the table %q, which ferryctl cannot see", kind, string(t))
}

// printNote prints nothing for a kind without such a table.
func (t userTable) printNote(w io.Writer, kind string) {
	if t != "" {
		fmt.Fprintln(w, t.describe(kind))
	}
}

// readAnyRecord is the Read of engine, but it also works for a kind with a [userTable].
func readAnyRecord(ctx context.Context, engine durable.Engine, key string) (durable.StoredRecord, error) {
	if userTableOf(engine) == "" {
		return engine.Read(ctx, key)
	}
	return engine.(bundled.TableKind).ReadTableRecord(ctx, key)
}

// isStray reports whether an error of [readAnyRecord] is for a key that a program has created without its [userTable].
func isStray(engine durable.Engine, err error) bool {
	return errors.Is(err, backends.ErrUndecodable) && userTableOf(engine) != ""
}

// checkNoUserTables refuses to copy from or to a kind with a [userTable], because its states and rows would no longer match.
func checkNoUserTables(side string, store *stores.Store, kinds []string) error {
	for _, kind := range kinds {
		table := userTableOf(store.Kind(kind))
		if table != "" {
			return fmt.Errorf("nothing was copied: in the %s, %s.\n"+
				"To copy the other kinds, name each with -kind. To copy this kind with its table, "+
				"use pg_dump and pg_restore on the whole database: see docs/restoring.md", side, table.describe(kind))
		}
	}
	return nil
}
