package durable

import (
	"context"
	"slices"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/base/callctx"
	"github.com/goferry/goferry/internal/base/hint"
)

// Find returns the rows of key that have one of these IDs. It sees every write that had returned before it
// was called. It may fail permanently if the store could not hold a row with one of the IDs.
//
// To detect duplicates, read the record first and the rows afterwards, as [RowStore.ReadFor] does. In the other
// order, an entry that moves from the record to the rows in between is seen in neither.
func (s *RowStore[K, B, ID, Row]) Find(ctx context.Context, key K, ids []ID) (map[ID]Row, error) {
	keyText, idTexts, err := s.prepareLookup(ctx, key, ids)
	if err != nil || len(ids) == 0 {
		return nil, err
	}

	rows, err := findRows(ctx, s.engine, keyText, idTexts)
	if err != nil {
		return nil, engineError(ctx, "find", key, err)
	}

	found, err := s.decodeByID(key, rows)
	callctx.FoundLater(ctx, found)
	return found, err
}

// rowReader is bundled.RowReader, whose package imports this one.
type rowReader interface {
	ReadWithRows(ctx context.Context, key string, ids []string) (StoredRecord, []StoredRow, error)
}

// ReadFor is Read followed by [RowStore.Find], in one request if the database allows that.
func (s *RowStore[K, B, ID, Row]) ReadFor(ctx context.Context, key K, ids []ID) (backends.Record[B], map[ID]Row, error) {
	// This does not use As, because a wrapper of the engine must get to see its Read and FindRows.
	reader, ok := s.engine.(rowReader)
	if !ok {
		record, err := s.Read(ctx, key)
		if err != nil {
			return record, nil, err
		}
		found, err := s.Find(ctx, key, ids)
		return record, found, err
	}

	var none backends.Record[B]
	keyText, idTexts, err := s.prepareLookup(ctx, key, ids)
	if err != nil {
		return none, nil, err
	}

	var stored StoredRecord
	var rows []StoredRow
	readInTurn(ctx, s.engine, keyText, func() (contended bool) {
		stored, rows, err = reader.ReadWithRows(ctx, keyText, idTexts)
		return stored.Contended
	})
	if err != nil {
		return none, nil, engineError(ctx, "read", key, err)
	}

	record, err := s.decodeRecord(key, stored)
	if err != nil {
		return none, nil, withAccepted(err, s.ids, rows, rowID)
	}
	found, err := s.decodeByID(key, rows)
	return record, found, err
}

// prepareLookup is prepareKey, and also returns the texts of ids, sorted and without repetitions.
func (s *RowStore[K, B, ID, Row]) prepareLookup(ctx context.Context, key K, ids []ID) (keyText string, idTexts []string, err error) {
	keyText, err = prepareKey(ctx, "find", s.keys, key)
	if err != nil {
		return "", nil, err
	}

	idTexts = make([]string, len(ids))
	for i, id := range ids {
		idTexts[i], err = s.ids.Encode(id)
		if err != nil {
			return "", nil, invalidError("find", key, err)
		}
	}
	slices.Sort(idTexts)
	return keyText, slices.Compact(idTexts), nil
}

func (s *RowStore[K, B, ID, Row]) decodeByID(key K, rows []StoredRow) (map[ID]Row, error) {
	found := make(map[ID]Row, len(rows))
	for _, stored := range rows {
		id, err := s.ids.Decode(stored.ID)
		if err != nil {
			return nil, undecodableError("find", key, err)
		}
		found[id], err = s.rows.Decode(stored.Body)
		if err != nil {
			return nil, withAccepted(undecodableError("find", key, err), s.ids, rows, rowID)
		}
	}
	return found, nil
}

func rowID(row StoredRow) string { return row.ID }

// findRows does what [RowFinder] describes, on any engine. sortedIDs has no repetitions.
func findRows(ctx context.Context, engine Engine, key string, sortedIDs []string) ([]StoredRow, error) {
	if finder, ok := As[RowFinder](engine); ok {
		return finder.FindRows(ctx, key, sortedIDs)
	}

	// Most IDs are new, so all rows of the key are seldom needed.
	present, err := engine.Present(ctx, key, sortedIDs)
	if err != nil || len(present) == 0 {
		return nil, err
	}

	all, err := engine.Rows(hint.InAnyOrder(ctx), key)
	if err != nil {
		return nil, err
	}

	var found []StoredRow
	for _, row := range all {
		if _, wanted := slices.BinarySearch(sortedIDs, row.ID); wanted {
			found = append(found, row)
		}
	}
	return found, nil
}
