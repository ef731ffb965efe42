package mongodb

import (
	"context"
	"errors"
	"slices"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/store/bundled"
	"github.com/goferry/goferry/internal/store/share"
)

var _ durable.SummaryLister = engine{}

// forgotten replaces the ID of an entry whose chunk still has others. No service accepts it as an ID.
const forgotten = "\x00forgotten"

// remains reports whether the ID of c is still stored.
func (c chunkEntry) remains() bool { return string(c.ID) != forgotten }

// Identities shares the read of a short log with other keys. For a longer log it makes further requests on the same
// snapshot.
func (e engine) Identities(ctx context.Context, key string, from, to int64) (page []durable.StoredEntry, err error) {
	p := e.partition(key)
	result, err := e.read(ctx, readRequest{p: p, log: true, chunks: true})
	if err != nil {
		return nil, err
	}

	head := result.logs[p].head
	from = max(from, 0)
	to = min(to, head.Len)
	if chunks, wereRead := result.chunks[p]; wereRead || from >= to {
		return identitiesIn(chunks, head, from, to), nil
	}

	bounded, cancel := context.WithTimeout(ctx, e.timeout)
	defer cancel()

	err = e.readAt(bounded, result.at, func(ctx context.Context) error {
		// The chunks of a page may have only forgotten entries in the range.
		for len(page) == 0 && from < to {
			chunks, err := e.chunksAfterGap(ctx, p, from, to)
			if err != nil || len(chunks) == 0 {
				return err
			}
			page = identitiesIn(chunks, head, from, to)
			from = chunks[len(chunks)-1].end()
		}
		return nil
	})
	return page, classify(ctx, err)
}

// identitiesIn returns the entries of chunks in a range of offsets, unless they are forgotten. Only trimmed entries have
// their bodies. Those are copies, because callers share a read.
func identitiesIn(chunks []chunkDoc, head headDoc, from, to int64) (page []durable.StoredEntry) {
	for _, chunk := range chunks {
		for pos := max(from, chunk.First); pos < min(to, chunk.end()); pos++ {
			entry := chunk.entry(pos)
			if entry.ID == forgotten {
				continue
			}

			entry.Trimmed = pos < head.First
			if entry.Trimmed {
				entry.Body = slices.Clone(entry.Body)
			} else {
				entry.Body = nil
			}
			page = append(page, entry)
		}
	}
	return page
}

// chunksAfterGap is like remainingChunks, but begins at the first chunk that remains in the range, however many
// forgotten entries precede it.
func (d *DB) chunksAfterGap(ctx context.Context, p partition, from, to int64) ([]chunkDoc, error) {
	next, err := find[chunkDoc](ctx, d, between(p, p.chunks().at(from).ID, p.chunks().end()).only("first").first(1))
	if len(next) == 0 || next[0].First >= to {
		return nil, err
	}
	return d.remainingChunks(ctx, p, max(from, next[0].First), to)
}

// ExpireLog locks the log only if it trims, so forgetting IDs delays no commit. A short log shares the transaction with
// other keys.
func (e engine) ExpireLog(ctx context.Context, key string, entries []durable.StoredEntry) (lacking string, err error) {
	x := &expiry{engine: e, p: e.partition(key), entries: entries, before: entries[len(entries)-1].Pos + 1}
	x.trims = slices.ContainsFunc(entries, func(entry durable.StoredEntry) bool { return !entry.Trimmed })

	if x.trims {
		// After this read, no snapshot has an older registry. So the trim sees every view that was registered before.
		if _, err := getLatest[registryDoc](ctx, e.DB, e.registry()); err != nil {
			return "", err
		}
	}

	err = share.ErrAlone
	if x.before < bundled.ShortLog {
		err = x.runShared(ctx)
	}
	if errors.Is(err, share.ErrAlone) {
		err = x.runAlone(ctx)
	}
	if err != nil {
		return "", err // Do not read x: if ctx has ended, a shared transaction may still be writing to it.
	}
	return x.lacking, nil
}

// expiry is a call of ExpireLog and, once it is done, its result.
type expiry struct {
	engine
	p       partition
	entries []durable.StoredEntry
	before  int64 // The offset after the last of entries.
	trims   bool  // Not all of entries were trimmed when they were read.

	lacking string
}

// chunkSource returns the next chunks that remain in a range of offsets, or none if there are no more.
type chunkSource func(ctx context.Context, from, to int64) ([]chunkDoc, error)

// runShared runs x in a shared transaction. It fails with share.ErrAlone if the log is not short.
func (x *expiry) runShared(ctx context.Context) error {
	x.entries = cloneEntries(x.entries) // The transaction may outlive the call.

	u := logUpdate{p: x.p, shared: true, cleanup: true, stateless: !x.trims, registry: new(x.registry())}
	u.apply = func(ctx context.Context, w *writeSet, l *logState) error {
		if l.expiry == nil {
			return share.ErrAlone
		}

		loaded := func(_ context.Context, from, to int64) ([]chunkDoc, error) {
			outside := func(c chunkDoc) bool { return c.end() <= from || c.First >= to }
			return slices.DeleteFunc(slices.Clone(l.expiry.chunks), outside), nil
		}
		return x.apply(ctx, w, l, l.expiry.registry, loaded)
	}

	return x.keyConflicts.run(ctx, x.p, x.trims, func() error {
		err := x.shardOf(x.p).groupOf(&u).Do(ctx, &u)
		if errors.Is(err, share.ErrAlone) {
			return err
		}
		return classify(ctx, err)
	})
}

// runAlone runs x in a transaction of its own.
func (x *expiry) runAlone(ctx context.Context) error {
	stored := func(ctx context.Context, from, to int64) ([]chunkDoc, error) {
		chunks, err := x.remainingChunks(ctx, x.p, from, to)
		if err != nil || len(chunks) > 0 {
			return chunks, err
		}
		return x.chunksAfterGap(ctx, x.p, from, to)
	}

	if !x.trims {
		return x.transact(ctx, x.p, "", func(ctx context.Context, w *writeSet) error {
			head, err := get[headDoc](ctx, x.docs, x.p.head())
			if err != nil {
				return err
			}
			return x.apply(ctx, w, &logState{p: x.p, head: head}, registryDoc{}, stored)
		})
	}

	return x.transactTrim(ctx, x.p, func(ctx context.Context, w *writeSet) error {
		logs, registry, err := x.lockLogs(ctx, w, x.p)
		if err != nil {
			return err
		}
		return x.apply(ctx, w, logs[x.p], registry, stored)
	})
}

// apply adds the writes of x to w, and sets x.lacking. Unless x trims, it needs only the head of l, and no registry.
func (x *expiry) apply(ctx context.Context, w *writeSet, l *logState, r registryDoc, chunks chunkSource) (err error) {
	if x.trims {
		x.lacking, err = x.advanceFirst(ctx, w, l, r)
		if err != nil || x.lacking != "" {
			return err
		}
	}
	if l.head.First < x.before {
		return errConflict
	}
	return replaceEntries(ctx, w, x.p, x.entries, chunks)
}

// advanceFirst makes the log begin at x.before, unless a view lacks an earlier entry. It leaves the bodies.
func (x *expiry) advanceFirst(ctx context.Context, w *writeSet, l *logState, r registryDoc) (lacking string, err error) {
	if x.before >= l.head.Len {
		return "", errConflict
	}

	if err := x.syncMarks(ctx, w, l, r); err != nil {
		return "", err
	}
	for _, m := range l.marks {
		w.lock(m.Doc.Ref) // As in trimPage.
	}

	_, lacking, err = x.trimLimit(ctx, l, x.before)
	if lacking == "" {
		l.head.First = max(l.head.First, x.before)
	}
	x.putLog(w, l)
	return lacking, err
}

// cloneEntries copies entries with their bodies.
func cloneEntries(entries []durable.StoredEntry) []durable.StoredEntry {
	entries = slices.Clone(entries)
	for i := range entries {
		entries[i].Body = slices.Clone(entries[i].Body)
	}
	return entries
}

// replaceEntries replaces the stored bodies of entries, and forgets the entries whose new body is empty. It removes the
// idDoc of a forgotten entry, and a chunk once all its entries are forgotten.
//
// It skips an entry that is not stored with its offset and ID, as when another process has forgotten it already. For the
// last of entries, that is a conflict.
func replaceEntries(ctx context.Context, w *writeSet, p partition, entries []durable.StoredEntry, source chunkSource) error {
	var toRemove []ref
	single := map[string][]ref{} // The chunks of one entry, by its new body. One write updates all with the same body.

	last := entries[len(entries)-1]
	for len(entries) > 0 {
		chunks, err := source(ctx, entries[0].Pos, last.Pos+1)
		if err != nil {
			return err
		}
		if len(chunks) == 0 {
			return errConflict
		}

		for _, chunk := range chunks {
			// Update the chunk in memory.
			for ; len(entries) > 0 && entries[0].Pos < chunk.end(); entries = entries[1:] {
				entry := entries[0]
				i := entry.Pos - chunk.First

				switch {
				case i < 0 || string(chunk.Entries[i].ID) != entry.ID:
					if len(entries) == 1 {
						return errConflict
					}
				case len(entry.Body) == 0:
					chunk.Entries[i] = chunkEntry{ID: []byte(forgotten)}
					toRemove = append(toRemove, p.ids().child(entry.ID))
				default:
					chunk.Entries[i].Body = entry.Body
				}
			}

			// Choose the cheapest write for it.
			body := string(chunk.Entries[0].Body)
			switch {
			case !slices.ContainsFunc(chunk.Entries, chunkEntry.remains):
				toRemove = append(toRemove, chunk.Doc.Ref)
			case len(chunk.Entries) == 1 && body != "":
				single[body] = append(single[body], chunk.Doc.Ref)
			default:
				w.put(chunk.Doc.Ref, chunk)
			}
		}
	}

	for body, chunks := range single {
		w.setAll(among(chunks), "entries.0.body", []byte(body))
	}
	for page := range slices.Chunk(toRemove, pageLen) {
		w.removeAll(among(page))
	}
	return nil
}
