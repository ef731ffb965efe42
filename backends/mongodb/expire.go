package mongodb

import (
	"cmp"
	"context"
	"slices"

	"github.com/goferry/goferry/backends/durable"
)

var _ durable.SummaryLister = engine{}

// forgotten replaces the ID of an entry whose chunk still has others. No service accepts it as an ID.
const forgotten = "\x00forgotten"

func (c chunkEntry) remains() bool { return string(c.ID) != forgotten }

func (e engine) Identities(ctx context.Context, key string, from, to int64) (page []durable.StoredEntry, err error) {
	p := e.partition(key)
	err = e.snapshot(ctx, p, func(ctx context.Context) error {
		head, err := get[headDoc](ctx, e.docs, p.head())
		page = nil
		for next, to := max(from, 0), min(to, head.Len); err == nil && len(page) == 0 && next < to; {
			var chunks []chunkDoc
			if chunks, err = e.chunksAfterGap(ctx, p, next, to); len(chunks) == 0 {
				break
			}
			for _, chunk := range chunks {
				for next = max(next, chunk.First); next < min(to, chunk.end()); next++ {
					entry := chunk.entry(next)
					if entry.Trimmed = next < head.First; !entry.Trimmed {
						entry.Body = nil
					}
					if entry.ID != forgotten {
						page = append(page, entry)
					}
				}
			}
		}
		return err
	})
	return page, err
}

// chunksAfterGap is remainingChunks from the first chunk on, however far that is.
func (d *DB) chunksAfterGap(ctx context.Context, p partition, from, to int64) ([]chunkDoc, error) {
	next, err := find[chunkDoc](ctx, d, between(p, p.chunks().at(from).ID, p.chunks().end()).only("first").first(1))
	if len(next) == 0 || next[0].First >= to {
		return nil, err
	}
	return d.remainingChunks(ctx, p, max(from, next[0].First), to)
}

// ExpireLog locks the log only if it trims, so forgetting IDs delays no commit.
func (e engine) ExpireLog(ctx context.Context, key string, entries []durable.StoredEntry) (lacking string, err error) {
	p, before := e.partition(key), entries[len(entries)-1].Pos+1
	if !slices.ContainsFunc(entries, func(entry durable.StoredEntry) bool { return !entry.Trimmed }) {
		return "", e.transact(ctx, p, "", func(ctx context.Context, w *writeSet) error {
			if head, err := get[headDoc](ctx, e.docs, p.head()); err != nil || head.First < before {
				return cmp.Or(err, errConflict)
			}
			return e.replaceEntries(ctx, w, p, entries)
		})
	}
	if _, err := latest[registryDoc](ctx, e.DB, e.registry()); err != nil { // From now on no snapshot has an older one.
		return "", err
	}
	err = e.transactTrim(ctx, p, func(ctx context.Context, w *writeSet) (err error) {
		if lacking, err = e.advanceFirst(ctx, w, p, before); err != nil || lacking != "" {
			return err
		}
		return e.replaceEntries(ctx, w, p, entries)
	})
	return lacking, err
}

// advanceFirst makes the log begin at before, unless a view lacks an earlier entry. It leaves the bodies.
func (e engine) advanceFirst(ctx context.Context, w *writeSet, p partition, before int64) (lacking string, err error) {
	logs, r, err := e.lockLogs(ctx, w, p)
	if err != nil {
		return "", err
	}
	l := logs[p]
	if before >= l.head.Len {
		return "", errConflict
	}
	if err := e.syncMarks(ctx, w, l, r); err != nil {
		return "", err
	}
	for _, m := range l.marks {
		w.lock(m.Doc.Ref) // As in trimPage.
	}
	if _, lacking, err = e.trimLimit(ctx, l, before); lacking == "" {
		l.head.First = max(l.head.First, before)
	}
	e.putLog(w, l)
	return lacking, err
}

// replaceEntries fails with a conflict unless the last of entries is stored.
func (d *DB) replaceEntries(ctx context.Context, w *writeSet, p partition, entries []durable.StoredEntry) error {
	var gone []ref
	single := map[string][]ref{} // The chunks of one entry, by its new body.
	for last := entries[len(entries)-1]; len(entries) > 0; {
		chunks, err := d.remainingChunks(ctx, p, entries[0].Pos, last.Pos+1)
		if err == nil && len(chunks) == 0 {
			chunks, err = d.chunksAfterGap(ctx, p, entries[0].Pos, last.Pos+1)
		}
		if err != nil {
			return err
		} else if len(chunks) == 0 {
			return errConflict
		}
		for _, chunk := range chunks {
			for ; len(entries) > 0 && entries[0].Pos < chunk.end(); entries = entries[1:] {
				entry := entries[0]
				switch i := entry.Pos - chunk.First; {
				case i < 0 || string(chunk.Entries[i].ID) != entry.ID:
					if len(entries) == 1 {
						return errConflict
					}
				case len(entry.Body) == 0:
					chunk.Entries[i], gone = chunkEntry{ID: []byte(forgotten)}, append(gone, p.ids().child(entry.ID))
				default:
					chunk.Entries[i].Body = entry.Body
				}
			}
			switch body := string(chunk.Entries[0].Body); {
			case !slices.ContainsFunc(chunk.Entries, chunkEntry.remains):
				gone = append(gone, chunk.Doc.Ref)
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
	for page := range slices.Chunk(gone, pageLen) {
		w.removeAll(among(page))
	}
	return nil
}
