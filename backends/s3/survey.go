package s3

import (
	"context"
	"maps"
	"math"
	"slices"

	"github.com/goferry/goferry/backends/s3/internal/bucket"
	"github.com/goferry/goferry/internal/store/rowstore"
)

// No request reads several objects, so the methods in this file read their keys concurrently.

// OldestRows implements [rowstore.Surveyor].
func (e engine) OldestRows(ctx context.Context, keys []string, maxBody int) ([]rowstore.Row, error) {
	found, err := bucket.Map(keys, func(key string) ([]rowstore.Row, error) {
		rows, err := e.PageRows(ctx, key, rowstore.Range{From: 1, To: math.MaxInt64, Limit: 1})
		if len(rows) > 0 && len(rows[0].Body) > maxBody {
			rows[0].Body = nil
		}
		return rows, err
	})
	if err != nil {
		return nil, err
	}
	return slices.Concat(found...), nil
}

// RecordPrefixes implements [rowstore.Surveyor].
func (e engine) RecordPrefixes(ctx context.Context, keys []string) (map[string][]byte, error) {
	found, err := bucket.Map(keys, func(key string) ([]byte, error) {
		h, err := e.of(key).load(ctx)
		if err != nil || h.Fence == 0 {
			return nil, err
		}
		return slices.Clone(h.Body[:min(len(h.Body), rowstore.RecordPrefix)]), nil
	})
	if err != nil {
		return nil, err
	}

	prefixes := map[string][]byte{}
	for i, prefix := range found {
		if prefix != nil {
			prefixes[keys[i]] = prefix
		}
	}
	return prefixes, nil
}

// KeysWithRow implements [rowstore.Surveyor].
func (e engine) KeysWithRow(ctx context.Context, ids map[string]string) ([]string, error) {
	found, err := bucket.Map(slices.Collect(maps.Keys(ids)), func(key string) ([]string, error) {
		present, err := e.Present(ctx, key, []string{ids[key]})
		if len(present) == 0 {
			return nil, err
		}
		return []string{key}, nil
	})
	if err != nil {
		return nil, err
	}
	return slices.Concat(found...), nil
}
