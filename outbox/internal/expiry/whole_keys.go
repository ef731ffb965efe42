package expiry

import (
	"context"
	"slices"

	"github.com/goferry/goferry/internal/store/rowstore"
)

// byWholeKeys reads each key's record and all its rows at once.
func (r *run) byWholeKeys(ctx context.Context, reader rowstore.KeyReader) {
	var suspects []suspect
	expire := func(ctx context.Context, key string) {
		record, rows, err := reader.ReadKey(ctx, key)
		if !r.noteRead(ctx, key, err) {
			return
		}

		taken := r.take(ctx, rows...)

		id, copied := FirstCopied(record)
		if copied && !slices.Contains(idsOf(rows[taken:]), id) {
			suspects = append(suspects, suspect{key, map[string]bool{id: false}})
		}
	}

	for keys := range r.pages(ctx, r.listKeys) {
		// A page of etcd has an eighth of all keys, which is too long for the copies to wait.
		for part := range slices.Chunk(keys, keysPerFlush) {
			suspects = nil
			visitEach(ctx, r, part, expire)
			r.dropCopies(ctx, suspects)
		}
	}
}
