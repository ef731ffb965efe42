package durable

import (
	"context"
	"slices"
)

// Find returns the rows of key that have one of these IDs. It sees every write that had returned before it
// was called. Use it in a fold's ReadFor to detect duplicates of any age. Read the record first and the rows
// afterwards: in the other order, an entry that moves from the record to the rows in between is seen in neither.
//
// It may fail permanently if the store could not hold a row with one of the IDs.
func (s *RowStore[K, B, ID, Row]) Find(ctx context.Context, key K, ids []ID) (map[ID]Row, error) {
	keyText, err := prepareKey(ctx, "find", s.keys, key)
	if err != nil || len(ids) == 0 {
		return nil, err
	}

	idTexts := make([]string, len(ids))
	for i, id := range ids {
		idTexts[i], err = s.ids.Encode(id)
		if err != nil {
			return nil, invalidError("find", key, err)
		}
	}
	slices.Sort(idTexts)

	storedRows, err := findRows(ctx, s.engine, keyText, slices.Compact(idTexts))
	if err != nil {
		return nil, engineError(ctx, "find", key, err)
	}

	found := make(map[ID]Row, len(storedRows))
	for _, stored := range storedRows {
		id, err := s.ids.Decode(stored.ID)
		if err != nil {
			return nil, undecodableError("find", key, err)
		}
		found[id], err = s.rows.Decode(stored.Body)
		if err != nil {
			return nil, undecodableError("find", key, err)
		}
	}
	return found, nil
}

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

	all, err := engine.Rows(ctx, key)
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
