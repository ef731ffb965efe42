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

// pageLen is the number of documents in one listing or lookup. So many of the longest _ids fit into
// a request.
const pageLen = 256

// query always names its index. The planner might choose that of the shard key, and scan a whole log.
type query struct {
	index  string
	filter bson.M
	fields bson.M // Nil for all.
	limit  int64  // With a limit, results are in _id order.
	polled bool   // A listing uses findRecent.
}

// between selects the documents of a partition in a half-open range of _ids.
func between(p partition, from, to string) query {
	return query{index: idIndex, filter: bson.M{"k": p, "_id": bson.M{"$gte": from, "$lt": to}}}
}

func descendants(r ref) query { return between(r.Partition, r.ID+"/", r.end()) }

func among(refs []ref) query {
	ids, partitions := make([]string, len(refs)), make([]partition, len(refs))
	for i, r := range refs {
		ids[i], partitions[i] = r.ID, r.Partition
	}
	return query{index: idIndex, filter: bson.M{"k": bson.M{"$in": slices.Compact(partitions)}, "_id": bson.M{"$in": ids}}}
}

// inRanges selects the documents of partitions that match any of the conditions on _id.
func inRanges(partitions []partition, ranges []bson.M) query {
	return query{index: idIndex, filter: bson.M{"k": bson.M{"$in": partitions}, "$or": ranges}}
}

func tagged(t tag) query { return query{index: tagIndex, filter: bson.M{"tags": t}} }

// where adds a condition to the filter, which q shares with its copies.
func (q query) where(field, operator string, value any) query {
	q.filter[field] = bson.M{operator: value}
	return q
}

func (q query) first(n int64) query {
	q.limit = n
	return q
}

// only reads the ref and these fields.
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
	cursor, err := d.docs.Find(ctx, q.filter, opts)
	if err != nil {
		return err
	}
	defer cursor.Close(ctx)
	for cursor.Next(ctx) {
		var document T
		if err := cursor.Decode(&document); err != nil || !visit(document) {
			return err
		}
	}
	return cursor.Err()
}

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

func distinct(refs []ref) []ref {
	seen := make(map[ref]bool, len(refs))
	return slices.DeleteFunc(slices.Clone(refs), func(r ref) bool {
		repeated := seen[r]
		seen[r] = true
		return repeated
	})
}

// get returns the zero T if the document does not exist.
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

// recent runs the reads of sweepers and monitoring. It commits nothing, so an idle process costs the
// shards no writes. It sees what this DB has written or read before. A deposed primary may hide what
// others have written, until a later poll.
func (d *DB) recent(ctx context.Context, timeout time.Duration, body func(context.Context) error) error {
	d.mu.Lock()
	after := d.committed
	d.mu.Unlock()
	session, err := d.sessionAfter(&after)
	if err != nil {
		return rejected(ctx, err)
	}
	bounded, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	defer d.endSession(bounded, session)
	return rejected(ctx, body(mongo.NewSessionContext(bounded, session)))
}

func findRecent[T any](ctx context.Context, d *DB, q query) (all []T, err error) {
	err = d.recent(ctx, d.timeout, func(ctx context.Context) (err error) {
		all, err = find[T](ctx, d, q)
		return err
	})
	return all, err
}

// findLatest is find on a snapshot of its own.
func findLatest[T any](ctx context.Context, d *DB, p partition, q query) (all []T, err error) {
	err = d.snapshot(ctx, p, func(ctx context.Context) (err error) {
		all, err = find[T](ctx, d, q)
		return err
	})
	return all, err
}
