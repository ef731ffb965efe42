package expiry

import (
	"context"

	"github.com/goferry/goferry/internal/store/rowstore"
)

// bodyReplacer is a [rowstore.Remover] that rewrites many records in one transaction, and then pauses for other writers.
// SQLite is one, because a stream of commits would keep its file locked against other processes.
type bodyReplacer interface {
	// ReplaceBodies is that of a [rowstore.TableReader]. A call has the same bounds as one of RemoveUnchanged.
	ReplaceBodies(ctx context.Context, records []rowstore.Record) error
}

// dropCopiesInBatches reads the records of suspects one by one, and rewrites them together.
func (r *run) dropCopiesInBatches(ctx context.Context, replacer bodyReplacer, suspects []suspect) {
	var batch []rowstore.Record
	batchBytes := 0

	for _, s := range suspects {
		if !r.dropsCopies(ctx) {
			break
		}

		record, stale, err := s.readWithoutCopy(ctx, r.engine)
		r.noteRecord(ctx, &r.recordReads, s.key, err)
		if !stale {
			continue
		}

		size := len(record.Key) + len(record.Body)
		if len(batch) == rowstore.MaxRemovedRows || batchBytes+size > rowstore.MaxRemovedBytes {
			r.replaceBodies(ctx, replacer, batch)
			batch, batchBytes = nil, 0
		}
		batch = append(batch, record)
		batchBytes += size
	}

	r.replaceBodies(ctx, replacer, batch)
}

// replaceBodies rewrites batch. If that fails, each record gets an attempt of its own, because one may have caused the failure.
func (r *run) replaceBodies(ctx context.Context, replacer bodyReplacer, batch []rowstore.Record) {
	if len(batch) == 0 || !r.goesOn(ctx) || r.recordWrites.down() {
		return
	}

	err := replacer.ReplaceBodies(ctx, batch)
	if len(batch) == 1 {
		r.noteRecord(ctx, &r.recordWrites, batch[0].Key, err)
		return
	}

	r.noteRecord(ctx, &r.recordWrites, nil, err)
	if err != nil {
		for i := range batch {
			r.replaceBodies(ctx, replacer, batch[i:i+1])
		}
	}
}
