package mongodb

import (
	"context"
	"fmt"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/goferry/goferry/backends/durable"
)

const (
	// chunkBytes bounds the IDs and bodies in a chunk, unless the chunk has only one entry.
	chunkBytes = 256 << 10
	// pageBytes bounds a read of chunks. A page ends with the chunk whose bodies reach this total.
	pageBytes = 8 << 20
)

// end returns the offset after the last entry of c.
func (c chunkDoc) end() int64 { return c.First + int64(len(c.Entries)) }

// entry returns the entry at the offset pos, which must be in c. Its body shares memory with c.
func (c chunkDoc) entry(pos int64) durable.StoredEntry {
	entry := c.Entries[pos-c.First]
	return durable.StoredEntry{Pos: pos, ID: string(entry.ID), Body: orEmpty(entry.Body)}
}

// blockEnd returns the first multiple of blockLen after pos. The chunk of pos ends there at the latest.
func blockEnd(pos int64) int64 { return (pos/blockLen + 1) * blockLen }

// insertEntries adds the chunks of entries to w, and an idDoc for each entry.
func insertEntries(w *writeSet, p partition, entries []durable.StoredEntry) {
	ids := p.ids()
	for len(entries) > 0 {
		chunk := nextChunk(entries)
		last := chunk.end() - 1
		chunk.Doc = p.chunks().at(last).doc()
		w.insert(chunk)

		for _, entry := range entries[:len(chunk.Entries)] {
			w.checkValue(entry.Body)
			w.insert(idDoc{Doc: ids.child(entry.ID).doc(), Chunk: last})
		}
		entries = entries[len(chunk.Entries):]
	}
}

// nextChunk returns a chunk with the first of entries: as many as fit, and at least one.
func nextChunk(entries []durable.StoredEntry) chunkDoc {
	chunk := chunkDoc{First: entries[0].Pos}
	size := 0

	for i, entry := range entries {
		size += len(entry.ID) + len(entry.Body)
		startsBlock := entry.Pos%blockLen == 0
		followsGap := entry.Pos != chunk.end() // A restored log lacks the entries that were forgotten.
		if i > 0 && (size > chunkBytes || startsBlock || followsGap) {
			break
		}

		chunk.Entries = append(chunk.Entries, chunkEntry{[]byte(entry.ID), entry.Body})
	}
	return chunk
}

// entriesByID returns the entries of those ids that exist, by the ref of their idDoc. The result also has the other
// entries of their chunks.
func (d *DB) entriesByID(ctx context.Context, ids []ref) (map[ref]durable.StoredEntry, error) {
	found, err := lookup[idDoc](ctx, d, ids)
	if err != nil {
		return nil, err
	}

	refs := make([]ref, len(found))
	for i, id := range found {
		refs[i] = id.Doc.Ref.Partition.chunks().at(id.Chunk)
	}
	chunks, err := lookup[chunkDoc](ctx, d, refs)

	entries := map[ref]durable.StoredEntry{}
	for _, chunk := range chunks {
		parent := chunk.Doc.Ref.Partition.ids()
		for pos := chunk.First; pos < chunk.end(); pos++ {
			entry := chunk.entry(pos)
			entries[parent.child(entry.ID)] = entry
		}
	}
	return entries, err
}

// entryRef addresses an entry by its log and offset.
type entryRef struct {
	p   partition
	pos int64
}

// sharedEntries is the longest range of entries that shares its request with other reads.
const sharedEntries = 64

// entriesByOffset reads the short ranges of entries that reads ask for, in one request. The result may lack some of
// them: it ends after a page, and omits a chunk that reaches beyond the end of its range.
func (d *DB) entriesByOffset(ctx context.Context, reads []*readRequest) (map[entryRef]durable.StoredEntry, error) {
	var partitions []partition
	var ranges []bson.M
	for _, r := range reads {
		if !r.log {
			continue
		}

		from := max(r.from, 0)
		to := min(r.to, r.result.logs[r.p].head.Len)
		if from < to && to-from <= sharedEntries {
			partitions = append(partitions, r.p)
			ranges = append(ranges, bson.M{"_id": bson.M{"$gte": r.p.chunks().at(from).ID, "$lt": r.p.chunks().at(to).ID}})
		}
	}
	if len(ranges) == 0 {
		return nil, nil
	}

	entries := map[entryRef]durable.StoredEntry{}
	size := 0
	err := scan(ctx, d, inRanges(partitions, ranges), func(chunk chunkDoc) bool {
		for pos := chunk.First; pos < chunk.end(); pos++ {
			entries[entryRef{chunk.Doc.Ref.Partition, pos}] = chunk.entry(pos)
			size += len(chunk.Entries[pos-chunk.First].Body)
		}
		return size < pageBytes
	})
	return entries, err
}

// chunkPage returns the first page of the chunks that cover a range of offsets. The log must have the entry at from.
func (d *DB) chunkPage(ctx context.Context, p partition, from, to int64) ([]chunkDoc, error) {
	if from >= to {
		return nil, nil
	}

	chunks, err := d.remainingChunks(ctx, p, from, to)
	if err == nil && (len(chunks) == 0 || chunks[0].First > from) {
		err = fmt.Errorf("the document with the entry at offset %d is missing from the collection", from)
	}
	return chunks, err
}

// remainingChunks is like chunkPage, for a range in which entries may have been forgotten. It looks at no more than
// blockLen offsets.
func (d *DB) remainingChunks(ctx context.Context, p partition, from, to int64) (chunks []chunkDoc, err error) {
	to = min(to, from+blockLen)

	// The _id of a chunk has its last offset, which may be beyond to, but not beyond the end of the block.
	q := between(p, p.chunks().at(from).ID, p.chunks().at(blockEnd(to-1)).ID).first(to - from)

	size := 0
	err = scan(ctx, d, q, func(chunk chunkDoc) bool {
		chunks = append(chunks, chunk)
		for _, entry := range chunk.Entries {
			size += len(entry.Body)
		}
		return chunk.end() < to && size < pageBytes
	})
	return chunks, err
}

// Entries takes what it can from a read that it shares with other keys, and reads the rest from the same snapshot.
func (e engine) Entries(ctx context.Context, key string, from, to int64) (page []durable.StoredEntry, err error) {
	p := e.partition(key)
	result, err := e.read(ctx, readRequest{p: p, log: true, from: from, to: to})
	if err != nil {
		return nil, err
	}

	head := result.logs[p].head
	from = max(from, head.First)
	to = min(to, head.Len)
	add := func(entry durable.StoredEntry) {
		page = append(page, entry)
		from = entry.Pos + 1
	}

	for from < to {
		entry, ok := result.byOffset[entryRef{p, from}]
		if !ok {
			break
		}
		entry.Body = slices.Clone(entry.Body)
		add(entry)
	}
	if from >= to {
		return page, nil
	}

	bounded, cancel := context.WithTimeout(ctx, e.timeout)
	defer cancel()

	err = e.readAt(bounded, result.at, func(ctx context.Context) error {
		chunks, err := e.chunkPage(ctx, p, from, to)
		for _, chunk := range chunks {
			for from < min(to, chunk.end()) && chunk.First <= from {
				add(chunk.entry(from))
			}
		}
		return err
	})
	return page, classify(ctx, err)
}
