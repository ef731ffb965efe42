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
	"github.com/goferry/goferry/internal/store/bundled"
	"github.com/goferry/goferry/internal/store/share"
)

// readRequest says what a caller needs of one partition. If only p is set, the caller needs only the time of a snapshot.
type readRequest struct {
	p        partition
	docs     []ref // These documents.
	log      bool  // The head and the checkpoints.
	state    bool  // With log: the state too.
	ids      []ref // With log: the entries that have these IDs.
	from, to int64 // With log: these entries, if they are few and small.
	chunks   bool  // With log: all chunks, if the log is short and they are small.

	result *readResult // Set by serve.
}

// key returns the key under which a shard's gate sets r apart. It differs from the key of a write, because a locked
// key can still be read.
func (r *readRequest) key() share.Key { return r.p.gateKey("\x00read") }

// readResult is what one snapshot has for a batch of reads. They all share it, so callers must copy the bytes that they
// pass on.
type readResult struct {
	at       bson.Timestamp
	docs     map[ref]bson.Raw
	logs     map[partition]*logState
	byID     map[ref]durable.StoredEntry
	byOffset map[entryRef]durable.StoredEntry
	chunks   map[partition][]chunkDoc // It lacks a log whose chunks were not read.
}

// read returns a result that includes every write acknowledged before the call. It shares its requests with other
// reads of the shard, unless the key is set apart.
func (d *DB) read(ctx context.Context, r readRequest) (*readResult, error) {
	s := d.shardOf(r.p)
	err := s.reads.Do(ctx, &r)
	if errors.Is(err, share.ErrAlone) {
		bounded, cancel := context.WithTimeout(ctx, d.timeout)
		defer cancel()
		err = s.gate.Do(bounded, r.key(), d.timeout, func(ctx context.Context) error { return d.serve(ctx, []*readRequest{&r}) })
	}
	if err != nil {
		return nil, classify(ctx, err) // Do not read r.result: the group may still be writing it.
	}
	return r.result, nil
}

// readTogether serves reads within limit, and returns one error for each. After a failure it tries them in halves, with
// twice the limit if the failure was a timeout. A read that fails by itself is set apart.
func (d *DB) readTogether(ctx context.Context, s *shard, reads []*readRequest, limit time.Duration) []error {
	work, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	err := d.serve(work, reads)
	switch {
	case err == nil:
		return make([]error, len(reads))
	case ctx.Err() != nil:
		return slices.Repeat([]error{ctx.Err()}, len(reads))
	case len(reads) == 1:
		s.gate.Suspect(reads[0].key(), 0)
		return []error{share.ErrAlone}
	case mongo.IsTimeout(err):
		limit *= 2
	}
	return share.Halves(reads, func(half []*readRequest) []error { return d.readTogether(ctx, s, half, limit) })
}

// serve reads what reads ask for from one snapshot, and sets their result. It combines their queries, so that it makes
// no request for a single key.
func (d *DB) serve(ctx context.Context, reads []*readRequest) (err error) {
	var all, logs, states []partition
	var docs, ids []ref
	result := &readResult{docs: map[ref]bson.Raw{}}
	for _, r := range reads {
		r.result = result
		all = append(all, r.p)
		docs = append(docs, r.docs...)
		ids = append(ids, r.ids...)

		if r.state {
			states = append(states, r.p)
		} else if r.log {
			logs = append(logs, r.p)
		}
	}

	result.at, err = d.barrier(ctx, all...)
	if err != nil {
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

		result.logs, err = d.findLogs(ctx, false, logs...)
		if err != nil {
			return err
		}
		withStates, err := d.loadLogs(ctx, states...)
		if err != nil {
			return err
		}
		maps.Copy(result.logs, withStates)

		// A key without a log has no entries, although a deleted log may have left IDs that are not purged yet.
		ids = slices.DeleteFunc(ids, func(id ref) bool { return result.logs[id.Partition].head.Fence == 0 })
		result.byID, err = d.entriesByID(ctx, ids)
		if err != nil {
			return err
		}

		result.byOffset, err = d.entriesByOffset(ctx, reads)
		if err != nil {
			return err
		}

		result.chunks, err = d.chunksOfShortLogs(ctx, reads)
		return err
	})
}

// chunksOfShortLogs returns the chunks that reads ask for, or none if they exceed a page.
func (d *DB) chunksOfShortLogs(ctx context.Context, reads []*readRequest) (map[partition][]chunkDoc, error) {
	var short []partition
	for _, r := range reads {
		if r.chunks && r.result.logs[r.p].head.Len <= bundled.ShortLog {
			short = append(short, r.p)
		}
	}
	if len(short) == 0 {
		return nil, nil
	}

	chunks, _, err := d.allChunks(ctx, short)
	return chunks, err
}

// decode returns a copy of the document r of result, or the zero T if it does not exist.
func decode[T any](result *readResult, r ref) (document T, err error) {
	if raw, ok := result.docs[r]; ok {
		err = bson.Unmarshal(slices.Clone(raw), &document)
	}
	if err != nil {
		err = refused(err)
	}
	return document, err
}

// getLatest reads the document r from a current snapshot, or returns the zero T if it does not exist. Never call it in a
// transaction, which would hold its locks and perhaps the last connection while it waits.
func getLatest[T any](ctx context.Context, d *DB, r ref) (document T, err error) {
	result, err := d.read(ctx, readRequest{p: r.Partition, docs: []ref{r}})
	if err != nil {
		return document, err
	}
	return decode[T](result, r)
}
