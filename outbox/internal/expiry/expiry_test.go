package expiry_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/rowstore"
	"github.com/goferry/goferry/outbox/internal/expiry"
)

// table is a [rowstore.Surveyor] that counts its work. Each key has the rows from 1 to length, which removals leave in place.
type table struct {
	durable.Engine
	rowstore.Surveyor

	keys    []string
	length  int64
	body    []byte
	indexed bool
	failure error

	examined    int64
	largestRead int
	removals    []int
}

func (t *table) ListKeys(context.Context, string) ([]string, string, error) {
	return t.keys, "", nil
}

// OldestRows leaves the bodies empty, so each key is read by itself.
func (t *table) OldestRows(_ context.Context, keys []string, _ int) (rows []rowstore.Row, _ error) {
	for _, key := range keys {
		rows = append(rows, rowstore.Row{Key: key})
	}
	return rows, nil
}

func (t *table) RecordPrefixes(context.Context, []string) (map[string][]byte, error) { return nil, nil }

func (t *table) RowsIndexed(context.Context) (bool, error) { return t.indexed, nil }

func (t *table) PageRows(_ context.Context, key string, r rowstore.Range) (rows []rowstore.Row, _ error) {
	for seq := r.From; seq <= min(r.To, t.length); seq++ {
		rows = append(rows, rowstore.Row{Key: key, ID: fmt.Sprint(seq), Seq: seq, Body: t.body})
	}
	if r.NewestFirst {
		slices.Reverse(rows)
	}
	if r.Limit > 0 {
		rows = rows[:min(r.Limit, len(rows))]
	}

	if t.indexed {
		t.examined += int64(len(rows))
	} else {
		t.examined += t.length
	}
	t.largestRead = max(t.largestRead, len(rows))
	return rows, nil
}

func (t *table) FindRows(_ context.Context, _ string, ids []string) (rows []durable.StoredRow, _ error) {
	for _, id := range ids {
		rows = append(rows, durable.StoredRow{ID: id, Body: t.body})
	}
	t.examined += int64(len(ids))
	return rows, nil
}

func (t *table) RemoveUnchanged(_ context.Context, rows []rowstore.Row) (int, error) {
	t.removals = append(t.removals, len(rows))
	if t.failure != nil {
		return 1, t.failure
	}
	return len(rows), nil
}

func allOld(rowstore.Row) (bool, error) { return true, nil }

func TestTheWorkGrowsNoFasterThanTheTable(t *testing.T) {
	for _, length := range []int{0, 49, 50, 51, 549, 550, 551, 10_000} {
		for _, indexed := range []bool{false, true} {
			rows := &table{keys: []string{"k"}, length: int64(length), indexed: indexed}
			assert.Equal(t, assert.Value(expiry.Run(t.Context(), rows, allOld)), length)

			if rows.examined > 3*rows.length || indexed && rows.largestRead > 500 {
				t.Errorf("%d rows, indexed %t: examined %d, and read %d at once", length, indexed, rows.examined, rows.largestRead)
			}
		}
	}
}

func TestKeysShareBoundedTransactions(t *testing.T) {
	small := &table{keys: []string{"a", "b", "c"}, length: 400}
	assert.Value(expiry.Run(t.Context(), small, allOld))
	assert.EqualSlices(t, small.removals, []int{500, 500, 200})

	large := &table{keys: []string{"a"}, length: 5, body: make([]byte, 400<<10)}
	assert.Value(expiry.Run(t.Context(), large, allOld))
	assert.EqualSlices(t, large.removals, []int{2, 2, 1})
}

func TestARunDoesNotChaseTheWriters(t *testing.T) {
	for _, indexed := range []bool{false, true} {
		rows := &table{keys: []string{"k"}, length: 1000, indexed: indexed}
		removed, err := expiry.Run(t.Context(), rows, func(rowstore.Row) (bool, error) {
			rows.length++
			return rows.length < 10_000, nil
		})

		assert.Must(t, err)
		assert.Equal(t, removed, 1050)
	}
}

func TestAnErrorOfTheStoreEndsTheTurnOfItsKey(t *testing.T) {
	rows := &table{keys: []string{"a", "b"}, length: 600, failure: errors.New("down")}
	removed, err := expiry.Run(t.Context(), rows, allOld)

	assert.ErrorIs(t, err, rows.failure)
	assert.Equal(t, removed, 2)
}

func TestTheReportIsBounded(t *testing.T) {
	rows := &table{keys: strings.Split("abcdefghijklm", ""), length: 2}
	_, err := expiry.Run(t.Context(), rows, func(rowstore.Row) (bool, error) { return true, errors.New("unknown field") })

	assert.ErrorIs(t, err, backends.ErrUndecodable)
	assert.ErrorContains(t, err, "and 3 more keys")
	assert.Equal(t, strings.Count(err.Error(), "unknown field"), 10)
	assert.Equal(t, len(rows.removals), 0)
}

// contended is an engine of a user. Each key has one row, and loses its fence so many times.
type contended struct {
	durable.Engine

	conflicts map[string]int
}

func (contended) List(context.Context, durable.Listing, string) ([]string, string, error) {
	return []string{"hot", "warm"}, "", nil
}

func (contended) Read(context.Context, string) (durable.StoredRecord, error) {
	return durable.StoredRecord{Fence: 1}, nil
}

func (contended) Rows(context.Context, string) ([]durable.StoredRow, error) {
	return []durable.StoredRow{{ID: "a"}}, nil
}

func (e contended) RemoveRows(_ context.Context, key string, _ backends.Fence, _ []string) error {
	if e.conflicts[key] == 0 {
		return nil
	}

	e.conflicts[key]--
	return &backends.Error{Class: backends.ErrConflict}
}

func TestAKeyThatAlwaysLosesItsFenceHoldsUpNoOther(t *testing.T) {
	removed, err := expiry.Run(t.Context(), contended{conflicts: map[string]int{"hot": 100, "warm": 99}}, allOld)

	assert.Equal(t, removed, 1)
	assert.ErrorIs(t, err, backends.ErrConflict)
	assert.ErrorContains(t, err, "hot")
}
