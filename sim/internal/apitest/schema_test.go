package apitest_test

import (
	"context"
	"errors"
	"iter"
	"maps"
	"strings"
	"sync"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/outbox"
)

// column is how a database treats a value. The zero value keeps and compares every byte.
type column struct {
	// collate returns what is compared, and alter what is stored.
	collate, alter func(string) string
	// limit, if positive, is the size above which a write fails.
	limit int
}

func (c column) compared(value string) string {
	if c.collate == nil {
		return value
	}
	return c.collate(value)
}

func (c column) stored(value string) string {
	if c.alter != nil {
		value = c.alter(value)
	}
	return c.compared(value)
}

// errColumnLimit is not classified, like the error of a driver.
var errColumnLimit = errors.New("data too long for column")

func (c column) rejects(value string) bool { return c.limit > 0 && len(value) > c.limit }

func cutAt(size int) func(string) string {
	return func(value string) string { return value[:min(len(value), size)] }
}

func replacing(oldAndNew ...string) func(string) string {
	return strings.NewReplacer(oldAndNew...).Replace
}

// ignoreCase leaves the bytes alone that are not UTF-8, unlike strings.ToLower.
var ignoreCase = replacing("A", "a")

// schema describes the two tables of a [database].
type schema struct {
	key, body, listedKey column
	rowKey, id, note     column
	// primaryKey returns what must be unique among rows. The default is the key and the ID.
	primaryKey func(key, id string) string
	// upserts says that a row replaces the one with its primary key, and is not ignored.
	upserts bool
	// findTakesAll says that Find does not check the limit of an ID.
	findTakesAll bool
	// createCuts says that the body of a new record is cut at its limit, as by INSERT IGNORE.
	createCuts bool
}

func (s schema) open() *database {
	return &database{
		schema: s, records: map[string]tableRecord{}, flags: map[string]bool{},
		rows: map[string]map[string]payment{}, taken: map[string][2]string{},
	}
}

// database is an outbox.Table that treats names and bodies as its schema says.
type database struct {
	schema

	mu      sync.Mutex
	records map[string]tableRecord
	flags   map[string]bool               // has only the pending keys
	rows    map[string]map[string]payment // by key and ID
	taken   map[string][2]string          // the key and the ID of each primary key
}

func (d *database) Get(_ context.Context, key string) ([]byte, string, error) {
	d.mu.Lock()
	defer d.mu.Unlock()

	record := d.records[d.key.compared(key)]
	return record.body, record.token(), nil
}

func (d *database) Swap(_ context.Context, key, token string, body []byte, pending bool) (string, error) {
	d.mu.Lock()
	defer d.mu.Unlock()

	if d.createCuts && token == "" {
		body = body[:min(len(body), d.body.limit)]
	}

	held := d.records[d.key.compared(key)]
	switch {
	case d.key.rejects(key), d.body.rejects(string(body)):
		return "", errColumnLimit
	case held.token() != token:
		return "", backends.ErrConflict
	}

	next := tableRecord{body: []byte(d.body.stored(string(body))), version: held.version + 1, pending: pending}
	d.records[d.key.stored(key)] = next
	if pending {
		d.flags[d.listedKey.stored(key)] = true
	} else {
		delete(d.flags, d.listedKey.stored(key))
	}
	return next.token(), nil
}

func (d *database) Insert(_ context.Context, key string, entries []outbox.Entry[payment]) []error {
	d.mu.Lock()
	defer d.mu.Unlock()

	errs := make([]error, len(entries))
	for i, entry := range entries {
		errs[i] = d.insertLocked(d.rowKey.stored(key), d.id.stored(entry.ID), entry.Row)
	}
	return errs
}

func (d *database) insertLocked(key, id string, row payment) error {
	if d.id.rejects(id) || d.note.rejects(row.Note) {
		return errColumnLimit
	}

	primary := key + "\x00" + id
	if d.primaryKey != nil {
		primary = d.primaryKey(key, id)
	}
	if owner, taken := d.taken[primary]; taken {
		if !d.upserts {
			return nil
		}
		delete(d.rows[owner[0]], owner[1])
	}
	d.taken[primary] = [2]string{key, id}

	if d.rows[key] == nil {
		d.rows[key] = map[string]payment{}
	}
	row.Note = d.note.stored(row.Note)
	d.rows[key][id] = row
	return nil
}

func (d *database) Find(_ context.Context, key string, ids []string) (map[string]payment, error) {
	d.mu.Lock()
	defer d.mu.Unlock()

	found, rows := map[string]payment{}, d.rows[d.rowKey.compared(key)]
	for _, id := range ids {
		if d.id.rejects(id) && !d.findTakesAll {
			return nil, errColumnLimit
		}
		if row, ok := rows[d.id.compared(id)]; ok {
			found[id] = row
		}
	}
	return found, nil
}

func (d *database) PendingKeys(context.Context) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		d.mu.Lock()
		flags := maps.Clone(d.flags)
		d.mu.Unlock()

		for key := range flags {
			if !yield(key, nil) {
				return
			}
		}
	}
}

// storedIDs is the View of a [database] whose pipeline has a Window.
func storedIDs(table outbox.Table[payment], _ context.Context, key string) (ids []string, err error) {
	d := table.(*database)
	d.mu.Lock()
	defer d.mu.Unlock()

	for id := range d.rows[d.rowKey.compared(key)] {
		ids = append(ids, id)
	}
	return ids, nil
}
