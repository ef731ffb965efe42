package mongodb

// Shared cleanups
//
// Retention expires and deletes many short logs at once. Each such cleanup is a logUpdate, and those of one shard share
// transactions as commits do. They have a group of their own, so that no commit waits for them.
//
// A shared transaction must make no requests for a single key. So loadForExpiry reads what all its expiries need, in
// two requests. A cleanup that cannot share a transaction fails with share.ErrAlone, and gets one of its own.

import (
	"context"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/goferry/goferry/internal/store/bundled"
	"github.com/goferry/goferry/internal/store/share"
)

// expiryInput is what the expiry of a short log reads besides its logState.
type expiryInput struct {
	registry registryDoc
	chunks   []chunkDoc // All chunks of the log, in order.
}

// loadForExpiry sets logState.expiry for the short logs of those updates that have a registry. It fails if their chunks
// exceed a page, so that the transaction is split.
func (d *DB) loadForExpiry(ctx context.Context, updates []*logUpdate, logs map[partition]*logState) error {
	var partitions []partition
	var registries []ref
	for _, u := range updates {
		l := logs[u.p]
		if u.registry != nil && l.head.Len <= bundled.ShortLog {
			l.expiry = &expiryInput{}
			partitions = append(partitions, u.p)
			registries = append(registries, *u.registry)
		}
	}
	if len(partitions) == 0 {
		return nil
	}

	found, err := lookup[registryDoc](ctx, d, registries)
	if err != nil {
		return err
	}
	for _, registry := range found {
		for i, p := range partitions {
			if registries[i] == registry.Doc.Ref {
				logs[p].expiry.registry = registry
			}
		}
	}

	chunks, complete, err := d.allChunks(ctx, partitions)
	if err != nil {
		return err
	}
	if !complete {
		return refused(errSize)
	}
	for _, p := range partitions {
		logs[p].expiry.chunks = chunks[p]
	}
	return nil
}

// allChunks returns the chunks of short logs, each log's in order. If they exceed a page, it returns none, and complete
// is false.
func (d *DB) allChunks(ctx context.Context, partitions []partition) (_ map[partition][]chunkDoc, complete bool, _ error) {
	ranges := make([]bson.M, len(partitions))
	for i, p := range partitions {
		ranges[i] = bson.M{"_id": bson.M{"$gte": p.chunks().at(0).ID, "$lt": p.chunks().end()}}
	}

	chunks := map[partition][]chunkDoc{}
	size := 0
	err := scan(ctx, d, inRanges(partitions, ranges), func(chunk chunkDoc) bool {
		p := chunk.Doc.Ref.Partition
		chunks[p] = append(chunks[p], chunk)
		for _, entry := range chunk.Entries {
			size += len(entry.Body)
		}
		return size < pageBytes
	})
	if err != nil || size >= pageBytes {
		return nil, false, err
	}

	for _, ofLog := range chunks {
		slices.SortFunc(ofLog, func(a, b chunkDoc) int { return int(a.First - b.First) })
	}
	return chunks, true, nil
}

// applyCleanup applies u to l in a shared transaction. It adds nothing to w if u fails.
//
// Only one cleanup of a log can share a transaction. A writeSet sends deletes before updates, so the writes of two
// could bring back a document that the second has deleted.
func applyCleanup(ctx context.Context, w *writeSet, u *logUpdate, l *logState) error {
	if l.cleaned {
		return share.ErrAlone
	}
	l.cleaned = true

	own := &writeSet{docs: w.docs, size: w.size}
	if err := u.apply(ctx, own, l); err != nil {
		return err
	}
	w.take(own)
	return nil
}
