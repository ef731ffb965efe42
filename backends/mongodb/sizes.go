package mongodb

import (
	"context"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/goferry/goferry/internal/store/bundled"
)

// The engine is no bundled.PrefixReader. A trim rewrites whole chunks, so it must read them anyway, and the bytes of a page
// of Entries are what bounds its transaction.
var _ bundled.Sizer = engine{}

// VisitSizes implements [bundled.Sizer].
func (e engine) VisitSizes(ctx context.Context, keys []string) (map[string]int64, error) {
	sizes := make(map[string]int64, len(keys))
	for page := range slices.Chunk(keys, pageLen) {
		if err := e.addSizes(ctx, sizes, page); err != nil {
			return nil, err
		}
	}
	return sizes, nil
}

// addSizes adds the sizes of a page of keys to sizes, in one request.
func (e engine) addSizes(ctx context.Context, sizes map[string]int64, keys []string) error {
	var partitions []partition
	var ranges []bson.M
	keyOf := map[partition]string{}
	for _, key := range keys {
		p := e.partition(key)
		keyOf[p] = key
		partitions = append(partitions, p)

		// The head directly follows the chunks.
		ranges = append(ranges, bson.M{"_id": bson.M{"$gte": p.chunks().ID, "$lte": p.head().ID}})
	}

	var sums []struct {
		Partition partition `bson:"_id"`
		Bytes     int64     `bson:"bytes"`
	}
	q := inRanges(partitions, ranges)
	err := e.readRecent(ctx, e.timeout, func(ctx context.Context) error {
		cursor, err := e.docs.Aggregate(ctx, []bson.M{
			{"$match": q.filter},
			{"$group": bson.M{"_id": "$k", "bytes": bson.M{"$sum": bson.M{"$bsonSize": "$$ROOT"}}}},
		}, options.Aggregate().SetHint(q.index).SetBatchSize(4*pageLen))
		if err != nil {
			return err
		}
		return cursor.All(ctx, &sums)
	})

	for _, sum := range sums {
		sizes[keyOf[sum.Partition]] = sum.Bytes
	}
	return err
}
