package mongodb

import (
	"context"
	"errors"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
)

// pageLen is the number of documents in one page of a listing or a lookup. This many _ids fit into a request even if
// they have the maximum length.
const pageLen = 256

// query selects documents. It always names its index, because the planner might choose the index of the shard key, and
// scan a whole log.
type query struct {
	index  string
	filter bson.M
	fields bson.M // The projection, or nil for all fields.
	limit  int64  // With a limit, results are in _id order.
	polled bool   // A listing may be stale, and uses findRecent instead of findLatest.
}

// between selects the documents of a partition in a half-open range of _ids.
func between(p partition, from, to string) query {
	return query{index: idIndex, filter: bson.M{"k": p, "_id": bson.M{"$gte": from, "$lt": to}}}
}

// descendants selects the documents below r, without r itself.
func descendants(r ref) query { return between(r.Partition, r.ID+"/", r.end()) }

// among selects the documents of refs.
func among(refs []ref) query {
	ids := make([]string, len(refs))
	partitions := make([]partition, len(refs))
	for i, r := range refs {
		ids[i] = r.ID
		partitions[i] = r.Partition
	}

	return query{index: idIndex, filter: bson.M{"k": bson.M{"$in": slices.Compact(partitions)}, "_id": bson.M{"$in": ids}}}
}

// inRanges selects the documents of partitions that match any of the conditions on _id.
func inRanges(partitions []partition, ranges []bson.M) query {
	return query{index: idIndex, filter: bson.M{"k": bson.M{"$in": partitions}, "$or": ranges}}
}

// tagged selects the documents of a listing, on all shards.
func tagged(t tag) query { return query{index: tagIndex, filter: bson.M{"tags": t}} }

// where sets the condition on a field. It modifies the filter in place, and so also changes the copies of q.
func (q query) where(field, operator string, value any) query {
	q.filter[field] = bson.M{operator: value}
	return q
}

// first limits q to its first n documents, in _id order.
func (q query) first(n int64) query {
	q.limit = n
	return q
}

// only makes q return the ref and these fields of each document.
func (q query) only(fields ...string) query {
	q.fields = bson.M{"k": 1}
	for _, field := range fields {
		q.fields[field] = 1
	}
	return q
}

// scan passes the results of q to visit until that returns false.
func scan[T any](ctx context.Context, d *DB, q query, visit func(T) bool) error {
	opts := options.Find().SetHint(q.index).SetBatchSize(4 * pageLen)
	if q.limit > 0 {
		opts.SetLimit(q.limit).SetSort(bson.M{"_id": 1})
	}
	if q.fields != nil {
		opts.SetProjection(q.fields)
	}
	return scanWith(ctx, d, q.filter, opts, visit)
}

// scanWith is like scan, for a request that a [query] cannot express.
func scanWith[T any](ctx context.Context, d *DB, filter bson.M, opts *options.FindOptionsBuilder, visit func(T) bool) error {
	cursor, err := d.docs.Find(ctx, filter, opts)
	if err != nil {
		return err
	}
	defer cursor.Close(ctx)

	for cursor.Next(ctx) {
		var document T
		if err := cursor.Decode(&document); err != nil {
			return err
		}

		more := visit(document)
		if !more {
			return nil
		}
	}
	return cursor.Err()
}

// find returns all results of q. Like scan, lookup and get, it reads in the transaction or snapshot of ctx.
func find[T any](ctx context.Context, d *DB, q query) (all []T, err error) {
	err = scan(ctx, d, q, func(document T) bool {
		all = append(all, document)
		return true
	})
	return all, err
}

// lookup returns those of refs that exist, in any order. Without fields it reads whole documents.
func lookup[T any](ctx context.Context, d *DB, refs []ref, fields ...string) (all []T, err error) {
	for page := range slices.Chunk(distinct(refs), pageLen) {
		q := among(page)
		if fields != nil {
			q = q.only(fields...)
		}

		found, err := find[T](ctx, d, q)
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	return all, nil
}

// distinct returns a copy of refs without repetitions.
func distinct(refs []ref) []ref {
	seen := make(map[ref]bool, len(refs))
	return slices.DeleteFunc(slices.Clone(refs), func(r ref) bool {
		repeated := seen[r]
		seen[r] = true
		return repeated
	})
}

// get returns the document r, or the zero T if it does not exist.
func get[T any](ctx context.Context, docs *mongo.Collection, r ref) (document T, err error) {
	err = docs.FindOne(ctx, r, options.FindOne().SetHint(idIndex)).Decode(&document)
	return document, ignoreAbsent(err)
}

func ignoreAbsent(err error) error {
	if errors.Is(err, mongo.ErrNoDocuments) {
		return nil
	}
	return err
}

// readRecent runs body for sweepers and monitoring, which tolerate stale results. It needs no barrier, so an idle
// process costs the shards no writes. body sees what this DB has written or read before. A deposed primary may hide what
// others have written, until a later poll.
func (d *DB) readRecent(ctx context.Context, timeout time.Duration, body func(context.Context) error) error {
	d.mu.Lock()
	after := d.lastCommitTime
	d.mu.Unlock()

	session, err := d.sessionAfter(&after)
	if err != nil {
		return classify(ctx, err)
	}

	bounded, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	defer d.endSession(bounded, session)

	return classify(ctx, body(mongo.NewSessionContext(bounded, session)))
}

// findRecent returns the results of q, which may be stale: see [DB.readRecent].
func findRecent[T any](ctx context.Context, d *DB, q query) (all []T, err error) {
	err = d.readRecent(ctx, d.timeout, func(ctx context.Context) (err error) {
		all, err = find[T](ctx, d, q)
		return err
	})
	return all, err
}

// findLatest returns the results of q from a snapshot that is current for p: see [DB.withSnapshot].
func findLatest[T any](ctx context.Context, d *DB, p partition, q query) (all []T, err error) {
	err = d.withSnapshot(ctx, p, func(ctx context.Context) (err error) {
		all, err = find[T](ctx, d, q)
		return err
	})
	return all, err
}
