package mongodb

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.mongodb.org/mongo-driver/v2/mongo/readconcern"
)

// rowsIndex is the name that IndexRows gives to the optional index of rows. A migration tool may choose another.
const rowsIndex = "rows"

// The definition of that index. With its filter it has no entries for logs and records, and the planner considers it only
// for a query with a condition on seq. It has each key's counter, which no filter can tell from a row with an empty body.
var (
	rowsIndexKeys   = bson.D{{Key: "k", Value: 1}, {Key: "seq", Value: 1}}
	rowsIndexFilter = bson.D{{Key: "seq", Value: bson.D{{Key: "$gt", Value: 0}}}}
)

// noTimeout is too long for the driver to send it to the server. Unlike a context without a deadline, it overrides the
// client's timeoutMS.
const noTimeout = 365 * 24 * time.Hour

// RowsIndexed implements [rowstore.Pager].
func (e engine) RowsIndexed(ctx context.Context) (bool, error) {
	_, ready, err := e.findRowsIndex(ctx)
	return ready, err
}

// IndexRows implements [rowstore.Pager].
func (e engine) IndexRows(ctx context.Context) error {
	name, ready, err := e.findRowsIndex(ctx)
	if err != nil || ready {
		return err
	}

	// With the existing name, the request waits for a running build, and adds the index to the shards that lack it.
	name = cmp.Or(name, rowsIndex)
	err = e.buildRowsIndex(ctx, name)
	if err != nil && !hasCode(err, codeIndexOptions, codeIndexKeySpecs) {
		return err
	}

	// A conflict may mean that a tool has just built the index under another name, and success that the index is hidden.
	_, ready, err = e.findRowsIndex(ctx)
	if err != nil || ready {
		return err
	}
	return refused(fmt.Errorf("the index %q of %s is hidden or conflicts with another definition: unhide it or drop it", name, e.namespace()))
}

// buildRowsIndex starts or joins the build of the index, and waits for it.
//
// It keeps the deadline of ctx from the server, which would abort the build at that time, also for the other processes that
// wait for it. So the build continues after an interruption.
func (d *DB) buildRowsIndex(ctx context.Context, name string) error {
	session, err := d.startSession(options.Session().SetCausalConsistency(false))
	if err != nil {
		return classify(ctx, err)
	}
	defer d.endSession(ctx, session)

	wait, cancel := context.WithTimeout(context.WithoutCancel(ctx), noTimeout)
	defer cancel()
	stop := context.AfterFunc(ctx, cancel)
	defer stop()

	index := mongo.IndexModel{Keys: rowsIndexKeys, Options: options.Index().SetName(name).SetPartialFilterExpression(rowsIndexFilter)}
	quorum := options.CreateIndexes().SetCommitQuorumMajority() // By default, a build waits for a member that is down.

	_, err = d.docs.Indexes().CreateOne(mongo.NewSessionContext(wait, session), index, quorum)
	if err != nil {
		return classify(ctx, cmp.Or(ctx.Err(), err))
	}
	return nil
}

// findRowsIndex returns the name of the index of rows, or "" if there is none, and whether all shards can use it.
func (d *DB) findRowsIndex(ctx context.Context) (name string, ready bool, err error) {
	err = d.readRecent(ctx, d.timeout, func(ctx context.Context) (err error) {
		name, err = d.rowsIndexName(withoutSession(ctx))
		if err != nil || name == "" {
			return err
		}

		ready, err = d.rowsIndexReady(withoutSession(ctx), name)
		return err
	})
	return name, ready, err
}

// rowsIndexReady reports whether all shards accept a hint for the index. A listing cannot tell, because it is that of one
// shard, and includes unfinished indexes.
func (d *DB) rowsIndexReady(ctx context.Context, name string) (bool, error) {
	// A request that has joined a build can return before a majority read sees the index.
	docs := d.docs.Clone(options.Collection().SetReadConcern(readconcern.Local()))

	// This range of keys matches no document, and goes to all shards.
	filter := bson.M{"k": bson.M{"$lt": formatRef.Partition}, "seq": 1}

	err := ignoreAbsent(docs.FindOne(ctx, filter, options.FindOne().SetHint(name)).Err())
	if hasCode(err, codeBadValue, codeQueryPlanKilled) {
		return false, nil
	}
	return err == nil, err
}

// rowsIndexName returns the name of the listed index that has the definition of the index of rows, or "".
func (d *DB) rowsIndexName(ctx context.Context) (string, error) {
	cursor, err := d.docs.Indexes().List(ctx)
	if err != nil {
		return "", err
	}

	var indexes []struct {
		Name      string `bson:"name"`
		Keys      bson.D `bson:"key"`
		Filter    bson.D `bson:"partialFilterExpression"`
		Collation bson.D `bson:"collation"`
	}
	if err := cursor.All(ctx, &indexes); err != nil {
		return "", err
	}

	for _, index := range indexes {
		if sameDefinition(index.Keys, rowsIndexKeys) && sameDefinition(index.Filter, rowsIndexFilter) && index.Collation == nil {
			return index.Name, nil
		}
	}
	return "", nil
}

// sameDefinition reports whether listed equals want, whose values are ints and documents. Tools differ in the type that they
// give to a number.
func sameDefinition(listed, want bson.D) bool {
	return slices.EqualFunc(listed, want, func(got, want bson.E) bool {
		if got.Key != want.Key {
			return false
		}
		if n, ok := want.Value.(int); ok {
			return got.Value == int32(n) || got.Value == int64(n) || got.Value == float64(n)
		}

		nested, ok := got.Value.(bson.D)
		return ok && sameDefinition(nested, want.Value.(bson.D))
	})
}
