package mongodb

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/goferry/goferry/internal/store/rowstore"
)

var _ rowstore.Pager = engine{}

// PageRows implements [rowstore.Pager].
func (e engine) PageRows(ctx context.Context, key string, r rowstore.Range) ([]rowstore.Row, error) {
	if r.Limit == 0 {
		return e.listRows(ctx, key, r)
	}
	return e.firstRows(ctx, key, r)
}

// firstRows lets the server sort the rows in r, and returns the first r.Limit.
//
// Unlike a [query], it names no index. The planner knows whether the key's shard has the index of rows at the time of the
// snapshot, under any name, and prefers it because every other plan must sort. A hint by key pattern would also match an
// index with a narrower filter, and then silently miss rows. Finding out a name would need another shard.
func (e engine) firstRows(ctx context.Context, key string, r rowstore.Range) (rows []rowstore.Row, err error) {
	// Without the index, a page of large rows can exceed the memory of a sort.
	opts := options.Find().SetSort(bson.M{"seq": direction(r)}).SetLimit(int64(r.Limit)).SetAllowDiskUse(true)

	err = e.withRowsSnapshot(ctx, key, func(ctx context.Context) (err error) {
		rows, err = e.readRange(ctx, key, r, opts)
		return err
	})
	return rows, err
}

// listRows returns all rows in r, for a caller that has found no index. It sorts them itself, because it holds them
// anyway, while the server would need temporary files.
func (e engine) listRows(ctx context.Context, key string, r rowstore.Range) (rows []rowstore.Row, err error) {
	err = e.withRowsSnapshot(ctx, key, func(ctx context.Context) (err error) {
		rows, err = e.readRange(ctx, key, r, options.Find().SetHint(idIndex))
		return err
	})

	slices.SortFunc(rows, func(a, b rowstore.Row) int { return direction(r) * cmp.Compare(a.Seq, b.Seq) })
	return rows, err
}

// direction returns 1 if r ascends, and otherwise -1.
func direction(r rowstore.Range) int {
	if r.NewestFirst {
		return -1
	}
	return 1
}

// readRange returns the rows of key from r.From to r.To. Their order and limit are those of opts.
func (e engine) readRange(ctx context.Context, key string, r rowstore.Range, opts *options.FindOptionsBuilder) ([]rowstore.Row, error) {
	// The range of _ids also excludes the key's counter, which has the seq of the last row.
	filter := descendants(e.partition(key).rows()).filter
	filter["seq"] = bson.M{"$gte": r.From, "$lte": r.To}

	opts.SetBatchSize(4 * pageLen)
	if r.OmitBodies {
		opts.SetProjection(bson.M{"seq": 1})
	}

	var rows []rowstore.Row
	var nameErr error
	err := scanWith(ctx, e.DB, filter, opts, func(found bodyDoc) bool {
		var id string
		id, nameErr = found.Doc.Ref.name()

		row := rowstore.Row{Key: key, ID: strings.Clone(id), Seq: found.Seq} // The clone frees the rest of the _id.
		if !r.OmitBodies {
			row.Body = orEmpty(found.Body)
		}

		rows = append(rows, row)
		return nameErr == nil
	})
	if err := cmp.Or(err, nameErr); err != nil {
		return nil, err
	}
	return rows, nil
}

// CountRows implements [rowstore.Pager].
func (e engine) CountRows(ctx context.Context, key string) (int, error) {
	q := descendants(e.partition(key).rows())

	var count int64
	err := e.withRowsSnapshot(ctx, key, func(ctx context.Context) (err error) {
		count, err = e.docs.CountDocuments(ctx, q.filter, options.Count().SetHint(q.index))
		return err
	})
	return int(count), err
}

// withRowsSnapshot is [DB.withSnapshot] for a read that may examine all rows of key. With only Config.Timeout, a key could
// grow too long for its rows ever to expire.
func (e engine) withRowsSnapshot(ctx context.Context, key string, body func(context.Context) error) error {
	return e.withSnapshotFor(ctx, e.partition(key), max(e.timeout, scanTimeout), body)
}
