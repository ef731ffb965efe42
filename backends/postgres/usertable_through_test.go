package postgres_test

import (
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
)

type movementWrite = postgres.TableWrite[movement]

// newNumberedTable returns a table whose column serial shows the order of the inserts. Each of keys has the row "first".
func newNumberedTable(t *testing.T, keys ...string) stockTable {
	s := newStockTable(t, plainMovements+"ALTER TABLE SCHEMA.movement ADD serial bigserial", nil)
	for _, key := range keys {
		s.book(key, "first")
	}
	return s
}

// writeOf returns a write of these IDs with the current fence of key.
func (s stockTable) writeOf(key string, ids ...string) movementWrite {
	record := assert.Value(s.engine.Read(s.t.Context(), key))
	return movementWrite{Key: key, Record: record, IDs: ids, Row: movementOf("")}
}

// wantTogether makes writes in one batch, and checks the error of each and the fence of each winner.
func (s stockTable) wantTogether(writes []movementWrite, want ...error) {
	s.t.Helper()
	fences, errs := postgres.CommitToTableTogether(s.t.Context(), s.engine, writes...)

	for i, write := range writes {
		assert.ErrorIs(s.t, errs[i], want[i])
		if want[i] == nil {
			assert.Equal(s.t, fences[i], assert.Value(s.engine.Read(s.t.Context(), write.Key)).Fence)
		}
	}
}

// laterRows returns the keys and IDs of all rows but the first ones, in the order of their inserts.
func (s stockTable) laterRows() string {
	return s.value(`SELECT string_agg(sku || '/' || id, ' ' ORDER BY serial) FROM SCHEMA.movement WHERE id <> 'first'`)
}

// If two statements took their keys in different orders, they could deadlock.
func TestTableWritesKeysInByteOrderAndRowsInTheOrderOfTheirBatch(t *testing.T) {
	t.Parallel()
	for _, unread := range []bool{false, true} {
		s := newNumberedTable(t, "é", "b", "Z", "stale")

		writes := []movementWrite{s.writeOf("é", "2", "1"), s.writeOf("b", "y", "z", "x"), s.writeOf("stale", "lost"), s.writeOf("Z", "1")}
		writes[2].Record.Fence++
		for i := range writes {
			writes[i].Unread = unread
		}
		s.wantTogether(writes, nil, nil, backends.ErrConflict, nil)

		assert.Equal(t, s.laterRows(), "Z/1 b/y b/z b/x é/2 é/1")
		assert.Equal(t, s.value(`SELECT string_agg(key, ' ' ORDER BY fence) FROM SCHEMA.record WHERE kind = 'stock'`), "stale Z b é")
	}
}

func TestTableGivesAKeyToTheFirstOfItsWrites(t *testing.T) {
	t.Parallel()
	s := newNumberedTable(t, "a", "b")

	writes := []movementWrite{s.writeOf("b", "won"), s.writeOf("a", "1"), s.writeOf("b", "lost", "also lost")}
	s.wantTogether(writes, nil, nil, backends.ErrConflict)

	assert.Equal(t, s.laterRows(), "a/1 b/won")
}

// The shared statement has no ON CONFLICT, so the server refuses it.
func TestTableSkipsAPresentRowBesideOtherKeys(t *testing.T) {
	t.Parallel()
	s := newNumberedTable(t, "a", "b", "c")

	s.wantTogether([]movementWrite{s.writeOf("a", "1"), s.writeOf("b", "first", "2", "2"), s.writeOf("c", "3")}, nil, nil, nil)

	assert.Equal(t, s.laterRows(), "a/1 b/2 c/3")
}

func TestGuessesAreChecked_ForEachIDOfATable(t *testing.T) {
	t.Parallel()
	s := newNumberedTable(t, "a", "b")
	unread := func(key string, ids ...string) movementWrite {
		write := s.writeOf(key, ids...)
		write.Unread = true
		return write
	}

	for _, ids := range [][]string{{"first"}, {"first", "new"}, {"new", "first"}} {
		s.wantTogether([]movementWrite{unread("b", ids...)}, backends.ErrConflict)
	}
	s.wantTogether([]movementWrite{unread("b", "new", "first"), unread("a", "1", "2")}, backends.ErrConflict, nil)

	assert.Equal(t, s.laterRows(), "a/1 a/2")
}

// The step has run on an outdated state, so its row says nothing about its input.
func TestTableReportsAConflictBeforeABadRow(t *testing.T) {
	t.Parallel()
	s := newNumberedTable(t, "a", "b")
	stale := func(ids ...string) movementWrite {
		write := s.writeOf("b", ids...)
		write.Record.Fence++
		write.Row.Note = "\xff"
		return write
	}

	s.wantTogether([]movementWrite{stale("1")}, backends.ErrConflict)
	s.wantTogether([]movementWrite{stale("1", "2")}, backends.ErrConflict)
	s.wantTogether([]movementWrite{stale("1"), s.writeOf("a", "1")}, backends.ErrConflict, nil)

	assert.Equal(t, s.laterRows(), "a/1")
}
