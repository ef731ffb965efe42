package durable

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/backends/internal/compare"
)

var _ backends.RowStore[string, int, string, int] = (*RowStore[string, int, string, int])(nil)

// RowStore keeps records with bodies B, and for each key a view with one row per entry, identified
// by the entry's ID. Create one with [NewRows]; the zero value is not usable. It is safe for
// concurrent use.
type RowStore[K comparable, B any, ID comparable, Row any] struct {
	table[K, B]
	of   func(B) iter.Seq2[ID, Row]
	id   func(Row) ID
	ids  codec.Codec[ID, string]
	rows codec.Codec[Row, []byte]
}

// NewRows returns a store on the records of engine. Only the key type must be written out:
// NewRows[string](db.Kind("accounts"), of, id). of yields the rows of a body, each with the ID of
// its entry, and id returns that ID for a row. Both must be pure.
//
// Keys and IDs are encoded with [codec.Text], and bodies and rows with [codec.JSON]. NewRows panics
// if one of these does not support its type, or if an argument is nil. For other types use
// [NewRowsWith].
func NewRows[K comparable, B any, ID comparable, Row any](engine Engine, of func(body B) iter.Seq2[ID, Row], id func(row Row) ID) *RowStore[K, B, ID, Row] {
	return NewRowsWith(engine, of, id, RowCodecs[K, B, ID, Row]{})
}

// RowCodecs are the codecs of a [RowStore]. A zero field means the default.
type RowCodecs[K comparable, B any, ID comparable, Row any] struct {
	// Keys and IDs are [codec.Text] by default. The store uses [codec.Checked] on them.
	Keys codec.Codec[K, string]
	IDs  codec.Codec[ID, string]
	// Bodies and Rows are [codec.JSON] by default.
	Bodies codec.Codec[B, []byte]
	Rows   codec.Codec[Row, []byte]

	_ struct{}
}

// NewRowsWith is [NewRows] with codecs of your own. It panics if one has only one of its two
// functions.
func NewRowsWith[K comparable, B any, ID comparable, Row any](engine Engine, of func(body B) iter.Seq2[ID, Row], id func(row Row) ID, codecs RowCodecs[K, B, ID, Row]) *RowStore[K, B, ID, Row] {
	switch {
	case of == nil:
		panic("durable: NewRows: of is nil")
	case id == nil:
		panic("durable: NewRows: id is nil")
	}
	return &RowStore[K, B, ID, Row]{
		table: newTable(engine, codecs.Keys, codecs.Bodies),
		of:    of,
		id:    id,
		ids:   codec.Checked(orDefault("IDs", codecs.IDs, codec.Text[ID])),
		rows:  orDefault("Rows", codecs.Rows, codec.JSON[Row]),
	}
}

// Missing returns the IDs of the entries of record that have no row, in the order in which the
// record yields them.
func (s *RowStore[K, B, ID, Row]) Missing(ctx context.Context, key K, record backends.Record[B]) ([]ID, error) {
	var ids []ID
	var texts []string
	for id := range s.of(record.Body) {
		text, err := s.ids.Encode(id)
		if err != nil {
			return nil, refused("missing", key, err)
		}
		ids, texts = append(ids, id), append(texts, text)
	}
	present, err := s.present(ctx, "missing", key, texts)
	if err != nil {
		return nil, err
	}
	var missing []ID
	for i, id := range ids {
		if !present[texts[i]] {
			missing = append(missing, id)
		}
	}
	return missing, nil
}

// present returns which of ids have a row. It does not read all rows of the view, because there may
// be many more.
func (s *RowStore[K, B, ID, Row]) present(ctx context.Context, op string, key K, ids []string) (map[string]bool, error) {
	text, err := s.begin(ctx, op, key)
	if err != nil || len(ids) == 0 {
		return nil, err
	}
	found, err := s.engine.Present(ctx, text, ids)
	if err != nil {
		return nil, named(ctx, op, key, err)
	}
	present := make(map[string]bool, len(found))
	for _, id := range found {
		present[id] = true
	}
	return present, nil
}

// Put writes each row of added unless the view already has one with the same ID. It returns one
// error per row.
//
// All rows are written in one transaction if they fit. A row that cannot be encoded, or that the
// database rejects permanently, fails alone. After such a rejection the other rows are written in
// several transactions, some of which may fail.
func (s *RowStore[K, B, ID, Row]) Put(ctx context.Context, key K, added []Row) []error {
	text, err := s.begin(ctx, "put", key)
	if err != nil {
		return slices.Repeat([]error{err}, len(added))
	}
	errs := make([]error, len(added))
	var rows []StoredRow
	var places []int // The index in added of each of rows.
	for i, r := range added {
		row, err := s.store(s.id(r), r)
		if err != nil {
			errs[i] = refused("put", key, err)
			continue
		}
		rows, places = append(rows, row), append(places, i)
	}
	refused, err := s.put(ctx, text, rows)
	for i, at := range places {
		errs[at] = named(ctx, "put", key, cmp.Or(refused[i], err))
	}
	return errs
}

// put stores rows, in their order. If the database will never take some of them, it stores the
// others, and returns the errors of these rows by their index. To find them it puts the rows in
// halves.
func (s *RowStore[K, B, ID, Row]) put(ctx context.Context, key string, rows []StoredRow) (refused map[int]error, err error) {
	if len(rows) == 0 {
		return nil, nil
	}
	err = s.engine.Put(ctx, key, rows)
	switch {
	case !mayBeOfOne(err):
		return nil, err
	case len(rows) == 1:
		return map[int]error{0: err}, nil
	}
	refused, from := map[int]error{}, 0
	for part := range slices.Chunk(rows, (len(rows)+1)/2) {
		of, err := s.put(ctx, key, part)
		if err != nil {
			return nil, err
		}
		for i, cause := range of {
			refused[from+i] = cause
		}
		from += len(part)
	}
	return refused, nil
}

// mayBeOfOne reports whether rows may have been refused because of a single one of them.
func mayBeOfOne(err error) bool {
	return errors.Is(err, backends.ErrTooLarge) || errors.Is(err, backends.ErrInvalid)
}

// Clear clears the marker of record if the store still holds record. It fails with
// [backends.ErrConflict] otherwise.
func (s *RowStore[K, B, ID, Row]) Clear(ctx context.Context, key K, record backends.Record[B]) error {
	return s.fenced(ctx, "clear", key, record.Fence, func(text string) error {
		return s.engine.Settle(ctx, text, record.Fence, nil, nil)
	})
}

// ProjectRows is a whole projection: it writes the missing rows of record and clears its marker, in
// one transaction, if the store still holds record. It fails with [backends.ErrConflict] otherwise.
// It has the signature that projected.New takes, and does in one call what projected.Rows does in
// three. It sends all rows of record; rows that exist do not change.
//
// If the rows do not fit into one transaction, the missing ones are written in several. Each checks
// that the store still holds record, and the last clears the marker. If one fails, the rows of the
// earlier ones stay.
//
// If missing rows are rejected permanently, ProjectRows returns their IDs, each with the reason. It
// then writes the other rows without checking the fence, and the marker stays set.
func (s *RowStore[K, B, ID, Row]) ProjectRows(ctx context.Context, key K, record backends.Record[B]) (map[ID]error, error) {
	var rows []StoredRow
	var ids []ID // The identity of each of rows.
	left := map[ID]error{}
	for id, r := range s.of(record.Body) {
		row, err := s.store(id, r)
		if err != nil {
			left[id] = refused("project", key, err)
			continue
		}
		rows, ids = append(rows, row), append(ids, id)
	}
	if err := s.forgive(ctx, key, left); err != nil {
		return nil, err
	}
	err := s.fenced(ctx, "project", key, record.Fence, func(text string) error {
		if len(left) == 0 {
			if err := s.engine.Settle(ctx, text, record.Fence, nil, rows); !mayBeOfOne(err) {
				return err
			}
		}
		refused, err := s.put(ctx, text, rows)
		for i, cause := range refused {
			left[ids[i]] = named(ctx, "project", key, cause)
		}
		if err != nil || len(left) > 0 {
			return err
		}
		return s.engine.Settle(ctx, text, record.Fence, nil, nil) // The rows are all there now.
	})
	return left, err
}

// forgive removes from left the entries that have a row already.
func (s *RowStore[K, B, ID, Row]) forgive(ctx context.Context, key K, left map[ID]error) error {
	var ids []ID
	var texts []string
	for id := range left {
		if text, err := s.ids.Encode(id); err == nil {
			ids, texts = append(ids, id), append(texts, text)
		}
	}
	present, err := s.present(ctx, "project", key, texts)
	for i, id := range ids {
		if present[texts[i]] {
			delete(left, id)
		}
	}
	return err
}

// store returns a row as an engine keeps it.
func (s *RowStore[K, B, ID, Row]) store(id ID, r Row) (StoredRow, error) {
	text, err := s.ids.Encode(id)
	if err != nil {
		return StoredRow{}, err
	}
	body, err := blob(s.rows, func() Row { return r })
	return StoredRow{ID: text, Body: body}, err
}

// Rows returns the rows of key in the order in which they were first written.
func (s *RowStore[K, B, ID, Row]) Rows(ctx context.Context, key K) ([]Row, error) {
	text, err := s.begin(ctx, "rows", key)
	if err != nil {
		return nil, err
	}
	stored, err := s.engine.Rows(ctx, text)
	if err != nil {
		return nil, named(ctx, "rows", key, err)
	}
	var rows []Row
	for _, held := range stored {
		row, err := s.rows.Decode(held.Body)
		if err != nil {
			return nil, undecodable("rows", key, err)
		}
		rows = append(rows, row)
	}
	return rows, nil
}

// Compare returns how the stored rows of key differ from the rows of record, and writes nothing. It
// reads all rows of key. It is for package audit, which accounts for concurrent writes.
func (s *RowStore[K, B, ID, Row]) Compare(ctx context.Context, key K, record backends.Record[B]) (c backends.Comparison[ID], err error) {
	text, err := s.begin(ctx, "compare", key)
	if err != nil {
		return c, err
	}
	stored, err := s.engine.Rows(ctx, text)
	if err != nil {
		return c, named(ctx, "compare", key, err)
	}
	held := make([]ID, len(stored))
	for i, row := range stored {
		if held[i], err = s.ids.Decode(row.ID); err != nil {
			return c, undecodable("compare", key, err)
		}
	}
	c, err = compare.Rows(record.Behind, s.of(record.Body), held, func(row Row, i int) (bool, error) {
		return isStoredAs(s.rows, func() Row { return row }, stored[i].Body)
	})
	if err != nil {
		return c, refused("compare", key, err)
	}
	return c, nil
}

// RemoveRows removes the rows with these IDs from the view of key if the store still holds record,
// and fails with [backends.ErrConflict] otherwise. So it never removes the row of an entry that is
// being committed. Remove only rows that record does not yield: no marker records that others are
// missing.
func (s *RowStore[K, B, ID, Row]) RemoveRows(ctx context.Context, key K, record backends.Record[B], ids []ID) error {
	texts := make([]string, len(ids))
	for i, id := range ids {
		var err error
		if texts[i], err = s.ids.Encode(id); err != nil {
			return refused("remove rows", key, err)
		}
	}
	return s.fenced(ctx, "remove rows", key, record.Fence, func(text string) error {
		return s.engine.RemoveRows(ctx, text, record.Fence, texts)
	})
}
