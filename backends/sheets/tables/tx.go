package tables

import (
	"context"
	"reflect"
	"sync"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/internal/ecma"
)

// Tx is the transaction that [DB.Transact] or [DB.Enqueue] passes to its function. It ends when
// that function returns; its tables then return [ErrTxDone]. It is safe for concurrent use.
type Tx struct {
	db    *DB
	byRow bool // find reads one row, not a snapshot of the table

	mu      sync.Mutex
	ended   bool                 // guarded by mu
	tables  map[string]*snapshot // guarded by mu: as the transaction sees them, by name
	rows    map[rowID]*snapshot  // guarded by mu: what it has read by key
	changes map[rowID]*change    // guarded by mu
	order   []*change            // guarded by mu: by the first write to each row
}

type rowID struct{ table, key string }

// change is what a transaction does to one row.
type change struct {
	*schema
	key    string
	before float64    // the version of the row that it replaces, 0 for none
	exists bool       // whether there is a row afterwards
	row    sheets.Row // its fields, or the last ones of a deleted row
	stored sheets.Row // the row that it replaces, nil for none
	model  *Model     // of the object that had the last word
}

// after returns the version that the change leaves, 0 for no row.
func (c *change) after() float64 {
	if c.exists {
		return c.before + 1
	}
	return 0
}

func (db *DB) begin() *Tx {
	return &Tx{db: db, byRow: db.byRow, tables: map[string]*snapshot{}, rows: map[rowID]*snapshot{}, changes: map[rowID]*change{}}
}

func (tx *Tx) end() {
	tx.mu.Lock()
	defer tx.mu.Unlock()
	tx.ended = true
}

// do runs f with tx.mu held, unless the transaction has ended.
func (tx *Tx) do(f func() error) error {
	tx.mu.Lock()
	defer tx.mu.Unlock()
	if tx.ended {
		return ErrTxDone
	}
	return f()
}

// table returns a table as the first read of the transaction found it. tx.mu is held.
func (tx *Tx) table(ctx context.Context, s *schema, least *sheets.Receipt) (*snapshot, error) {
	if seen := tx.tables[s.table]; seen != nil {
		return seen, nil
	}
	seen, err := tx.db.read(ctx, s, everyRow, least)
	if err == nil {
		tx.tables[s.table] = seen
	}
	return seen, err
}

// row returns a snapshot that covers key. A transaction that needs many rows reads the whole table.
// tx.mu is held.
func (tx *Tx) row(ctx context.Context, s *schema, key string, least *sheets.Receipt) (*snapshot, error) {
	id := rowID{s.table, key}
	if seen := tx.rows[id]; seen != nil && least == nil {
		return seen, nil
	}
	if tx.tables[s.table] != nil || len(tx.rows) >= maxRowReads {
		return tx.table(ctx, s, least)
	}
	seen, err := tx.db.read(ctx, s, key, least)
	if err == nil {
		tx.rows[id] = seen
	}
	return seen, err
}

// found is a row as a transaction sees it.
type found struct {
	Model
	row   sheets.Row
	sheet string // with number, where the row stands, for errors
	at    int

	queued bool // It may have only the fields that a task writes.
}

// find returns the row with the key, and false if there is none.
func (tx *Tx) find(ctx context.Context, s *schema, key string, least *sheets.Receipt) (row found, ok bool, err error) {
	err = tx.do(func() error {
		if c := tx.changes[rowID{s.table, key}]; c != nil {
			row, ok = c.found(), c.exists
			return nil
		}
		var seen *snapshot
		var err error
		if tx.byRow {
			seen, err = tx.row(ctx, s, key, least)
		} else {
			seen, err = tx.table(ctx, s, least)
		}
		if err != nil {
			return err
		}
		i, exists := seen.byKey[key]
		if ok = exists; ok {
			row = seen.found(key, i)
		}
		return nil
	})
	return row, ok, err
}

// all returns the rows of a table: those of the sheet in their order, then the new ones.
func (tx *Tx) all(ctx context.Context, s *schema, least *sheets.Receipt) (rows []found, err error) {
	err = tx.do(func() error {
		seen, err := tx.table(ctx, s, least)
		if err != nil {
			return err
		}
		for i, row := range seen.Rows {
			key, _ := ecma.String(row[s.keyHeader()])
			if c := tx.changes[rowID{s.table, key}]; c == nil {
				rows = append(rows, seen.found(key, i))
			} else if c.exists {
				rows = append(rows, c.found())
			}
		}
		for _, c := range tx.order {
			if _, old := seen.byKey[c.key]; c.schema.table == s.table && c.exists && !old {
				rows = append(rows, c.found())
			}
		}
		return nil
	})
	return rows, err
}

func (s *snapshot) found(key string, i int) found {
	return found{Model: Model{Key: key, Version: s.version(key)}, row: s.Rows[i], sheet: s.Sheet, at: s.Numbers[i]}
}

func (c *change) found() found {
	return found{Model: Model{Key: c.key, Version: c.before}, row: c.row, sheet: c.table}
}

// insert adds a row for an object. It does not read the table: the queue refuses a key that is
// taken.
func (tx *Tx) insert(ctx context.Context, s *schema, object reflect.Value) error {
	key, row, err := s.encode(object)
	if err != nil {
		return err
	}
	return tx.do(func() error {
		c := tx.changes[rowID{s.table, key}]
		if c == nil {
			if seen := tx.tables[s.table]; seen != nil && seen.version(key) != 0 {
				if _, err := tx.confirm(ctx, s, key, 0); err != nil {
					return err
				}
			}
			c = tx.add(s, key, 0)
		}
		if c.exists {
			return &ConflictError{Table: s.table, Key: key, Row: c.after()}
		}
		c.set(row, s.modelOf(object))
		return nil
	})
}

// update replaces the row of an object.
func (tx *Tx) update(ctx context.Context, s *schema, object reflect.Value) error {
	return tx.replace(ctx, s, object, func(c *change, row sheets.Row, model *Model) bool {
		if c.before == 0 && !c.exists {
			return false
		}
		s.keepCellTypes(object, row, c.stored)
		c.set(row, model)
		return true
	})
}

// remove deletes the row of an object.
func (tx *Tx) remove(ctx context.Context, s *schema, object reflect.Value) error {
	return tx.replace(ctx, s, object, func(c *change, row sheets.Row, _ *Model) bool {
		existed := c.exists
		c.exists, c.row, c.model = false, row, nil
		return existed
	})
}

// replace calls write with the change of the row that an object was read from. The object must have
// kept its key, and be at the version of the row. write reports whether there is a row.
func (tx *Tx) replace(ctx context.Context, s *schema, object reflect.Value, write func(*change, sheets.Row, *Model) bool) error {
	key, row, err := s.encode(object)
	if err != nil {
		return err
	}
	model := s.modelOf(object)
	if model.Key != "" && model.Key != key {
		return &sheets.Error{Code: sheets.CodeInvalidTask, Sheet: s.table, Detail: "the key of the object has changed: delete it and insert another one"}
	}
	return tx.do(func() error {
		c := tx.changes[rowID{s.table, key}]
		if c == nil {
			seen, err := tx.row(ctx, s, key, nil)
			if err != nil {
				return err
			}
			if seen.version(key) != model.Version {
				if seen, err = tx.confirm(ctx, s, key, model.Version); err != nil {
					return err
				}
			}
			c = tx.add(s, key, model.Version)
			c.stored = seen.row(key)
		}
		if c.before != model.Version || !write(c, row, model) {
			return &ConflictError{Table: s.table, Key: key, Object: model.Version, Row: c.after()}
		}
		return nil
	})
}

// confirm reads a row again, and returns a [ConflictError] unless it has the given version. An object
// may be newer than what the transaction has seen of the table.
func (tx *Tx) confirm(ctx context.Context, s *schema, key string, version float64) (*snapshot, error) {
	tx.db.forget(s.table)
	now, err := tx.db.read(ctx, s, key, nil)
	if err != nil {
		return nil, err
	}
	if is := now.version(key); is != version {
		return nil, &ConflictError{Table: s.table, Key: key, Object: version, Row: is}
	}
	return now, nil
}

func (tx *Tx) add(s *schema, key string, before float64) *change {
	c := &change{schema: s, key: key, before: before, exists: before > 0}
	tx.changes[rowID{s.table, key}] = c
	tx.order = append(tx.order, c)
	return c
}

// set makes row the row that the change leaves.
func (c *change) set(row sheets.Row, model *Model) {
	c.exists, c.row, c.model = true, row, model
	*model = Model{Key: c.key, Version: c.before}
}
