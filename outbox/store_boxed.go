package outbox

import (
	"context"
	"iter"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/codec"
)

// This file lets all stores share one instantiation of memory.RowStore and of durable.RowStore: see
// outbox/DESIGN.md#compile-time.

// rowStore is what a [Store] needs of memory.RowStore and durable.RowStore.
//
// Their commits never clear the pending marker, and their projections never change the body. So the marker decides
// whether the outbox in a body counts: once it is cleared, those rows are in the table.
type rowStore interface {
	backends.RowStore[string, storedBody, string, boxedEntry]

	Find(ctx context.Context, key string, ids []string) (map[string]boxedEntry, error)
	ReadFor(ctx context.Context, key string, ids []string) (backends.Record[storedBody], map[string]boxedEntry, error)
	Rows(ctx context.Context, key string) ([]boxedEntry, error)
	Lag(ctx context.Context) (backends.Lag, error)
}

// storedBody is the body of a [rowStore]'s record. A commit sets encoded, and a projection sets entries.
type storedBody struct {
	encoded []byte
	entries iter.Seq2[string, boxedEntry]
}

func (b storedBody) rows() iter.Seq2[string, boxedEntry] { return b.entries }

// boxedEntry is an [Entry] whose row has the type Row of its [Store].
type boxedEntry struct {
	ID  string
	Row any
}

func (e boxedEntry) id() string { return e.ID }

func boxEntries[Row any](entries []Entry[Row]) iter.Seq2[string, boxedEntry] {
	return func(yield func(string, boxedEntry) bool) {
		for _, entry := range entries {
			if !yield(entry.ID, boxedEntry{ID: entry.ID, Row: entry.Row}) {
				return
			}
		}
	}
}

func unboxEntry[Row any](entry boxedEntry) Entry[Row] {
	return Entry[Row]{ID: entry.ID, Row: unboxRow[Row](entry.Row)}
}

func unboxRow[Row any](boxed any) Row {
	row, _ := boxed.(Row) // This fails only for the nil of an interface type.
	return row
}

// boxCodec returns the codec of an entry's body. The engine stores the ID beside that, so the body does not repeat it.
func boxCodec[Row any](rows codec.Codec[Row, []byte]) codec.Codec[boxedEntry, []byte] {
	return codec.Codec[boxedEntry, []byte]{
		Encode: func(entry boxedEntry) ([]byte, error) { return rows.Encode(unboxRow[Row](entry.Row)) },
		Decode: func(encoded []byte) (boxedEntry, error) {
			row, err := rows.Decode(encoded)
			return boxedEntry{Row: row}, err
		},
	}
}
