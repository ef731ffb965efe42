package mongodb

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/stable/hint"
	"github.com/goferry/goferry/internal/stable/share"
)

// read says what a caller needs of one partition. With nothing but p, it needs only the time.
type read struct {
	p        partition
	docs     []ref
	log      bool  // The head and the checkpoints.
	state    bool  // With log: the state too.
	ids      []ref // With log: the entries that have these IDs.
	from, to int64 // With log: these entries, if they are few and small.
	chunks   bool  // With log: all chunks, if the log is short and they are small.

	result *readResult
}

// key differs from that of a write, because a locked key can still be read.
func (r *read) key() share.Key { return r.p.in("\x00read") }

// readResult is one snapshot for several reads. Callers must copy the bytes that they pass on.
type readResult struct {
	at       bson.Timestamp
	docs     map[ref]bson.Raw
	logs     map[partition]*logState
	byID     map[ref]durable.StoredEntry
	byOffset map[offset]durable.StoredEntry
	chunks   map[partition][]chunkDoc // It lacks a log whose chunks were not read.
}

// read returns a result that includes every write acknowledged before the call.
func (d *DB) read(ctx context.Context, r read) (*readResult, error) {
	s := d.shardOf(r.p)
	err := s.reads.Do(ctx, &r)
	if errors.Is(err, share.ErrAlone) {
		bounded, cancel := context.WithTimeout(ctx, d.timeout)
		defer cancel()
		err = s.alone.Do(bounded, r.key(), d.timeout, func(ctx context.Context) error { return d.serve(ctx, []*read{&r}) })
	}
	if err != nil {
		return nil, rejected(ctx, err) // The group may still be using r.
	}
	return r.result, nil
}

// readTogether serves reads within limit, or else in halves. A read that fails by itself is set apart.
func (d *DB) readTogether(ctx context.Context, s *shard, reads []*read, limit time.Duration) []error {
	work, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err := d.serve(work, reads)
	switch {
	case err == nil:
		return make([]error, len(reads))
	case ctx.Err() != nil:
		return slices.Repeat([]error{ctx.Err()}, len(reads))
	case len(reads) == 1:
		s.alone.Suspect(reads[0].key(), 0)
		return []error{share.ErrAlone}
	case mongo.IsTimeout(err):
		limit *= 2
	}
	return share.Halves(reads, func(half []*read) []error { return d.readTogether(ctx, s, half, limit) })
}

// serve sets the result of reads. The number of its requests does not depend on theirs.
func (d *DB) serve(ctx context.Context, reads []*read) (err error) {
	var all, logs, states []partition
	var docs, ids []ref
	result := &readResult{docs: map[ref]bson.Raw{}}
	for _, r := range reads {
		r.result, all, docs, ids = result, append(all, r.p), append(docs, r.docs...), append(ids, r.ids...)
		if r.state {
			states = append(states, r.p)
		} else if r.log {
			logs = append(logs, r.p)
		}
	}
	if result.at, err = d.barrier(ctx, all...); err != nil {
		return err
	}
	return d.readAt(ctx, result.at, func(ctx context.Context) error {
		found, err := lookup[bson.Raw](ctx, d, docs)
		for _, raw := range found {
			result.docs[ref{raw.Lookup("_id").StringValue(), partition(raw.Lookup("k").StringValue())}] = raw
		}
		if err != nil || len(logs)+len(states) == 0 {
			return err
		}
		if result.logs, err = d.findLogs(ctx, false, logs...); err != nil {
			return err
		}
		whole, err := d.loadLogs(ctx, states...)
		if err != nil {
			return err
		}
		maps.Copy(result.logs, whole)
		ids = slices.DeleteFunc(ids, func(id ref) bool { return result.logs[id.Partition].head.Fence == 0 })
		if result.byID, err = d.entriesByID(ctx, ids); err != nil {
			return err
		}
		if result.byOffset, err = d.entriesByOffset(ctx, reads); err != nil {
			return err
		}
		result.chunks, err = d.chunksOfShortLogs(ctx, reads)
		return err
	})
}

// chunksOfShortLogs returns the chunks that reads ask for, or none if they exceed a page.
func (d *DB) chunksOfShortLogs(ctx context.Context, reads []*read) (map[partition][]chunkDoc, error) {
	var short []partition
	for _, r := range reads {
		if r.chunks && r.result.logs[r.p].head.Len <= hint.ShortLog {
			short = append(short, r.p)
		}
	}
	if len(short) == 0 {
		return nil, nil
	}

	chunks, _, err := d.allChunks(ctx, short)
	return chunks, err
}

// decode returns the zero T if the document does not exist.
func decode[T any](result *readResult, r ref) (document T, err error) {
	if raw, ok := result.docs[r]; ok {
		err = bson.Unmarshal(slices.Clone(raw), &document)
	}
	if err != nil {
		err = refused(err)
	}
	return document, err
}

// latest is get on a snapshot of its own. Never call it in a transaction, which would hold its locks
// and perhaps the last connection while it waits.
func latest[T any](ctx context.Context, d *DB, r ref) (document T, err error) {
	result, err := d.read(ctx, read{p: r.Partition, docs: []ref{r}})
	if err != nil {
		return document, err
	}
	return decode[T](result, r)
}
