package memory

import (
	"context"
	"iter"
	"reflect"
	"slices"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/internal/compare"
	"github.com/goferry/goferry/internal/base/callctx"
	"github.com/goferry/goferry/internal/base/unshare"
)

var _ backends.RowStore[string, int, string, int] = (*RowStore[string, int, string, int])(nil)

// RowStore keeps records with bodies B, and each key's view rows by ID. The zero value is not
// usable: make one with [NewRows].
type RowStore[K comparable, B any, ID comparable, Row any] struct {
	table[K, B]
	of    func(B) iter.Seq2[ID, Row]
	id    func(Row) ID
	views map[K]*rows[ID, Row] // guarded by table.mu
}

// rows is the view of one key.
type rows[ID comparable, Row any] struct {
	byID    map[ID]int // indexes into inOrder
	inOrder []Row      // in the order in which they were first written
}

func (r *rows[ID, Row]) has(id ID) bool {
	_, ok := r.byID[id]
	return ok
}

func (r *rows[ID, Row]) remove(ids []ID) {
	var removed []int
	for _, id := range ids {
		if i, exists := r.byID[id]; exists {
			removed = append(removed, i)
			delete(r.byID, id)
		}
	}
	slices.Sort(removed)

	kept := make([]Row, len(r.byID))
	for id, i := range r.byID {
		removedBefore, _ := slices.BinarySearch(removed, i)
		r.byID[id] = i - removedBefore
		kept[i-removedBefore] = r.inOrder[i]
	}
	r.inOrder = kept
}

// NewRows makes an empty store. Only the key type must be written: NewRows[string](of, id). of
// yields the rows of a body, each with its entry's ID, and id returns the ID of a row's entry. Both
// must be pure. NewRows panics if one is nil, and names it.
func NewRows[K comparable, B any, ID comparable, Row any](of func(body B) iter.Seq2[ID, Row], id func(row Row) ID) *RowStore[K, B, ID, Row] {
	switch {
	case of == nil:
		panic("memory: NewRows: of is nil")
	case id == nil:
		panic("memory: NewRows: id is nil")
	}
	return &RowStore[K, B, ID, Row]{table: newTable[K, B](), of: of, id: id, views: map[K]*rows[ID, Row]{}}
}

// Missing returns the IDs of the entries of record that have no row, in the record's order.
func (s *RowStore[K, B, ID, Row]) Missing(ctx context.Context, key K, record backends.Record[B]) ([]ID, error) {
	if err := backends.Ended(ctx, "missing", key); err != nil {
		return nil, err
	}
	var ids []ID
	for id := range s.of(record.Body) {
		ids = append(ids, id)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if view := s.views[key]; view != nil {
		ids = slices.DeleteFunc(ids, view.has)
	}
	return ids, nil
}

// ReadFor is Read followed by [RowStore.Find]. That is the order in which a fold can detect duplicates
// of any age.
func (s *RowStore[K, B, ID, Row]) ReadFor(ctx context.Context, key K, ids []ID) (backends.Record[B], map[ID]Row, error) {
	record, err := s.Read(ctx, key)
	if err != nil {
		return record, nil, err
	}
	found, err := s.Find(ctx, key, ids)
	return record, found, err
}

// Find returns the rows of key that have one of these IDs.
func (s *RowStore[K, B, ID, Row]) Find(ctx context.Context, key K, ids []ID) (map[ID]Row, error) {
	if err := backends.Ended(ctx, "find", key); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()

	found := map[ID]Row{}
	view := s.views[key]
	for _, id := range ids {
		if view != nil && view.has(id) {
			found[id] = view.inOrder[view.byID[id]]
		}
	}
	callctx.FoundLater(ctx, found)
	return found, nil
}

// Put atomically inserts the rows of added whose IDs are not yet in the view. It returns one error
// per row. All are nil unless ctx had ended.
func (s *RowStore[K, B, ID, Row]) Put(ctx context.Context, key K, added []Row) []error {
	errs := make([]error, len(added))
	if err := backends.Ended(ctx, "put", key); err != nil {
		return slices.Repeat([]error{err}, len(added))
	}
	ids := make([]ID, len(added))
	for i, row := range added {
		ids[i] = s.id(row)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.insert(key, ids, added)
	return errs
}

// insert writes the rows that the view does not have. The caller holds s.mu.
func (s *RowStore[K, B, ID, Row]) insert(key K, ids []ID, added []Row) {
	view := s.views[key]
	if view == nil {
		view = &rows[ID, Row]{byID: map[ID]int{}}
		s.views[unshare.Copy(key)] = view
	}
	for i, id := range ids {
		if !view.has(id) {
			view.byID[unshare.Copy(id)] = len(view.inOrder)
			view.inOrder = append(view.inOrder, added[i])
		}
	}
}

// Clear clears the marker of record if the store still holds record. It fails with
// [backends.ErrConflict] otherwise.
func (s *RowStore[K, B, ID, Row]) Clear(ctx context.Context, key K, record backends.Record[B]) error {
	return s.rewrite(ctx, "clear", key, record, func(held backends.Record[B]) {
		s.put(key, backends.Record[B]{Body: held.Body})
	})
}

// ProjectRows writes the rows of record that are missing and clears its marker, atomically, if the
// store still holds record. It fails with [backends.ErrConflict] otherwise. The map is always nil,
// because every row can be put.
func (s *RowStore[K, B, ID, Row]) ProjectRows(ctx context.Context, key K, record backends.Record[B]) (map[ID]error, error) {
	var ids []ID
	var added []Row
	for id, row := range s.of(record.Body) {
		ids, added = append(ids, id), append(added, row)
	}
	return nil, s.rewrite(ctx, "project", key, record, func(held backends.Record[B]) {
		s.put(key, backends.Record[B]{Body: held.Body})
		s.insert(key, ids, added)
	})
}

// Rows returns the rows of key in the order in which they were first written. The slice is the
// caller's.
func (s *RowStore[K, B, ID, Row]) Rows(ctx context.Context, key K) ([]Row, error) {
	if err := backends.Ended(ctx, "rows", key); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if view := s.views[key]; view != nil {
		return slices.Clone(view.inOrder), nil
	}
	return nil, nil
}

// Compare returns how the rows of key differ from those of record, and writes nothing. It is for
// package audit, which filters out differences caused by concurrent writes.
func (s *RowStore[K, B, ID, Row]) Compare(ctx context.Context, key K, record backends.Record[B]) (backends.Comparison[ID], error) {
	rows, err := s.Rows(ctx, key)
	if err != nil {
		return backends.Comparison[ID]{}, err
	}
	held := make([]ID, len(rows))
	for i, row := range rows {
		held[i] = s.id(row)
	}
	return compare.Rows(record.Behind, s.of(record.Body), held, func(row Row, i int) (bool, error) {
		return reflect.DeepEqual(rows[i], row), nil
	})
}

// RemoveRows removes the rows with these IDs from the view of key if the store still holds record,
// and otherwise fails with [backends.ErrConflict], so it cannot remove the row of a concurrently
// committed entry. Remove only orphans: the record is not marked pending, so other rows would stay
// missing.
func (s *RowStore[K, B, ID, Row]) RemoveRows(ctx context.Context, key K, record backends.Record[B], ids []ID) error {
	return s.rewrite(ctx, "remove rows", key, record, func(backends.Record[B]) {
		view := s.views[key]
		if view != nil {
			view.remove(ids)
		}
	})
}

// Delete atomically removes the record of key and its rows, if the store still holds read. It fails
// with [backends.ErrConflict] otherwise, or if read is the zero record.
//
// The record's IDs are forgotten, so a client's late retry is applied as a new entry and recreates
// the key. Delete a key only once clients have stopped submitting to it.
//
// A [RowStore.Put] after Delete leaves orphaned rows. A [RowStore.ProjectRows] fails and writes
// none.
func (s *RowStore[K, B, ID, Row]) Delete(ctx context.Context, key K, read backends.Record[B]) error {
	return s.rewrite(ctx, "delete", key, read, func(backends.Record[B]) {
		s.drop(key)
		delete(s.views, key)
	})
}
