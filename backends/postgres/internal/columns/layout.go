// Package columns maps a Go struct to the columns of a user's table, for postgres.OpenTable. It checks the table, converts
// values, and writes the SQL that names the table. It sends nothing itself.
package columns

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
)

// Layout says how rows are stored in a table that has passed all checks. Make one with [Match]. It is immutable.
type Layout struct {
	name          string
	oid           uint32
	serverVersion int

	key, id  *column
	read     []*column // Those that have a field.
	written  []*column // The same, without key and id.
	computed []*column
	unique   []indexColumn
}

// Match returns the layout for values of the type row, given the result of [Describe] and the names of two columns. Its
// error says how to fix the table or the type.
func Match(description, key, id string, row reflect.Type) (*Layout, error) {
	if description == "" {
		return nil, errors.New("it does not exist: create it, or put its schema into Table.Name")
	}
	var t table
	if err := json.Unmarshal([]byte(description), &t); err != nil {
		return nil, err
	}
	if err := t.check(); err != nil {
		return nil, err
	}

	l := &Layout{name: t.Name, oid: t.OID, serverVersion: t.ServerVersion, key: named(t.Columns, key), id: named(t.Columns, id)}
	if l.key == nil || l.id == nil || l.key == l.id {
		return nil, fmt.Errorf("the Key %q and the ID %q must be the names of two of its columns", key, id)
	}
	if err := cmp.Or(l.key.checkKeepsNames(), l.id.checkKeepsNames(), matchFields(row, t.Columns)); err != nil {
		return nil, err
	}

	for _, c := range t.Columns {
		if err := l.add(c, &t); err != nil {
			return nil, err
		}
	}

	at := slices.IndexFunc(t.UniqueIndexes, l.identifiesRows)
	if at < 0 {
		return nil, fmt.Errorf("it needs a valid unique index that is neither partial nor deferrable: CREATE UNIQUE INDEX ON %s (%s, %s); "+
			"further columns may follow, if they are NOT NULL and have fields", t.Name, quoted(key), quoted(id))
	}
	l.unique = t.UniqueIndexes[at]
	return l, nil
}

func (t *table) check() error {
	switch {
	case !t.IsTable:
		return errors.New("it is not a plain or partitioned table: name the table that holds the rows")
	case !t.IsLogged:
		return fmt.Errorf("it is unlogged or temporary, so a crash would forget its IDs: ALTER TABLE %s SET LOGGED", t.Name)
	case t.HasRules:
		return errors.New("it has a rule for INSERT or UPDATE, with which PostgreSQL allows no ON CONFLICT: use a trigger instead")
	case t.HasRowSecurity:
		return fmt.Errorf("row security could hide a duplicate: use a role to which it does not apply, or ALTER ROLE %s BYPASSRLS", t.Role)
	}
	return nil
}

// add checks a column of t, whose field has been matched, and adds it to its lists.
func (l *Layout) add(c *column, t *table) error {
	isName := c == l.key || c == l.id
	used := isName || c.field != nil

	switch {
	case !used && c.NotNull && !c.HasDefault && !t.HasBeforeTrigger:
		return fmt.Errorf("the column %q is NOT NULL: give it a field or a default", c.Name)
	case used && (c.IsComputed || c.IsAlwaysIdentity):
		return fmt.Errorf("the column %q is generated, so it can be neither a field nor the Key or the ID", c.Name)
	case used && !c.IsGranted:
		return fmt.Errorf("permission denied for the column %q: GRANT SELECT, INSERT ON %s TO %s", c.Name, t.Name, t.Role)
	}

	if c.IsComputed {
		l.computed = append(l.computed, c)
	}
	if c.field != nil {
		l.read = append(l.read, c)
	}
	if used && !isName {
		l.written = append(l.written, c)
	}
	return nil
}

// identifiesRows reports whether a unique index finds an ID, and stops a second copy of the same row. It need not stop
// another row with that ID, because the lookup and the record's fence do that.
func (l *Layout) identifiesRows(index []indexColumn) bool {
	if len(index) < 2 {
		return false
	}

	for _, further := range index[2:] {
		if c := named(l.written, further.Name); c == nil || !c.NotNull {
			return false
		}
	}

	first, second := index[0].Name, index[1].Name
	return first == l.key.Name && second == l.id.Name || first == l.id.Name && second == l.key.Name
}

// named returns the column with this name, or nil.
func named(columns []*column, name string) *column {
	for _, c := range columns {
		if c.Name == name {
			return c
		}
	}
	return nil
}

// Name returns the name of the table as it is written in SQL, with its schema.
func (l *Layout) Name() string { return l.name }

// Equal reports whether both layouts have the same statements and conversions.
func (l *Layout) Equal(other *Layout) bool { return reflect.DeepEqual(l, other) }

// DependsOnRow reports whether a column is written from a row, its key or its ID, or is computed from other columns.
func (l *Layout) DependsOnRow(column string) bool {
	return named(l.inserted(), column) != nil || named(l.computed, column) != nil
}

// inserted returns the columns that an INSERT names.
func (l *Layout) inserted() []*column { return slices.Concat([]*column{l.key, l.id}, l.written) }
