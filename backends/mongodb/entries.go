package mongodb

import (
	"context"
	"fmt"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/goferry/goferry/backends/durable"
)

// chunkBytes bounds a chunk of several entries. A page ends with the chunk that exceeds pageBytes.
const chunkBytes, pageBytes = 256 << 10, 8 << 20

func (c chunkDoc) end() int64 { return c.First + int64(len(c.Entries)) }

func (c chunkDoc) entry(pos int64) durable.StoredEntry {
	entry := c.Entries[pos-c.First]
	return durable.StoredEntry{Pos: pos, ID: string(entry.ID), Body: orEmpty(entry.Body)}
}

func blockEnd(pos int64) int64 { return (pos/blockLen + 1) * blockLen }

func insertEntries(w *writeSet, p partition, entries []durable.StoredEntry) {
	ids := p.ids()
	for len(entries) > 0 {
		chunk := nextChunk(entries)
		last := chunk.end() - 1
		chunk.Doc = p.chunks().at(last).doc()
		w.insert(chunk)
		for _, entry := range entries[:len(chunk.Entries)] {
			w.insert(idDoc{Doc: ids.child(entry.ID).doc(), Chunk: last})
		}
		entries = entries[len(chunk.Entries):]
	}
}

// nextChunk takes as many entries as fit, and at least one.
func nextChunk(entries []durable.StoredEntry) chunkDoc {
	chunk, size := chunkDoc{First: entries[0].Pos}, 0
	for i, entry := range entries {
		if size += len(entry.ID) + len(entry.Body); i > 0 && (size > chunkBytes || entry.Pos%blockLen == 0 || entry.Pos != chunk.end()) {
			break
		}
		chunk.Entries = append(chunk.Entries, chunkEntry{[]byte(entry.ID), entry.Body})
	}
	return chunk
}

// entriesByID returns at least those entries of ids that exist.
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

// offset addresses an entry.
type offset struct {
	p   partition
	pos int64
}

// sharedEntries is the longest range of entries that shares its request with other reads.
const sharedEntries = 64

// entriesByOffset returns as much of the short ranges of reads as fits into one page.
func (d *DB) entriesByOffset(ctx context.Context, reads []*read) (map[offset]durable.StoredEntry, error) {
	var partitions []partition
	var ranges []bson.M
	for _, r := range reads {
		if !r.log {
			continue
		}
		if from, to := max(r.from, 0), min(r.to, r.result.logs[r.p].head.Len); from < to && to-from <= sharedEntries {
			partitions = append(partitions, r.p)
			ranges = append(ranges, bson.M{"_id": bson.M{"$gte": r.p.chunks().at(from).ID, "$lt": r.p.chunks().at(to).ID}})
		}
	}
	if len(ranges) == 0 {
		return nil, nil
	}
	entries, size := map[offset]durable.StoredEntry{}, 0
	return entries, scan(ctx, d, inRanges(partitions, ranges), func(chunk chunkDoc) bool {
		for pos := chunk.First; pos < chunk.end(); pos++ {
			entries[offset{chunk.Doc.Ref.Partition, pos}] = chunk.entry(pos)
			size += len(chunk.Entries[pos-chunk.First].Body)
		}
		return size < pageBytes
	})
}

// chunkPage returns the first chunks of a range of offsets that the log has.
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

// remainingChunks is chunkPage for a range that may have gaps. It looks at blockLen offsets at most.
func (d *DB) remainingChunks(ctx context.Context, p partition, from, to int64) (chunks []chunkDoc, err error) {
	to = min(to, from+blockLen)
	size := 0
	q := between(p, p.chunks().at(from).ID, p.chunks().at(blockEnd(to-1)).ID).first(to - from)
	err = scan(ctx, d, q, func(chunk chunkDoc) bool {
		chunks = append(chunks, chunk)
		for _, entry := range chunk.Entries {
			size += len(entry.Body)
		}
		return chunk.end() < to && size < pageBytes
	})
	return chunks, err
}

func (e engine) Entries(ctx context.Context, key string, from, to int64) (page []durable.StoredEntry, err error) {
	d, p := e.DB, e.partition(key)
	result, err := d.read(ctx, read{p: p, log: true, from: from, to: to})
	if err != nil {
		return nil, err
	}
	head := result.logs[p].head
	from, to = max(from, head.First), min(to, head.Len)
	add := func(entry durable.StoredEntry) { page, from = append(page, entry), entry.Pos+1 }
	for from < to {
		entry, ok := result.byOffset[offset{p, from}]
		if !ok {
			break
		}
		entry.Body = slices.Clone(entry.Body)
		add(entry)
	}
	if from >= to {
		return page, nil
	}
	bounded, cancel := context.WithTimeout(ctx, d.timeout)
	defer cancel()
	err = d.readAt(bounded, result.at, func(ctx context.Context) error {
		chunks, err := d.chunkPage(ctx, p, from, to)
		for _, chunk := range chunks {
			for from < min(to, chunk.end()) && chunk.First <= from {
				add(chunk.entry(from))
			}
		}
		return err
	})
	return page, rejected(ctx, err)
}
