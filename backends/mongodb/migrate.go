package mongodb

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
)

// Migrate creates the collection and its index, and shards the collection if the cluster is
// sharded. It is safe to call again, also from several processes at once: do so after converting a
// replica set to a sharded cluster. Only sharding the collection needs more than the readWrite role.
// It fails with [ErrUnsafe] if an existing store lacks its index, and panics if database is nil.
func Migrate(ctx context.Context, database *mongo.Database, config Config) error {
	d, err := newDB(ctx, database, config)
	if err == nil {
		err = d.migrate(withoutSession(ctx))
	}
	if err != nil {
		return fmt.Errorf("mongodb: migrate %s: %w", database.Name(), err)
	}
	return nil
}

// migrate runs the steps of [Migrate]. It writes the format document last, so that Open rejects an interrupted migration.
func (d *DB) migrate(ctx context.Context) error {
	err := d.checkFormat(ctx)
	if errors.Is(err, errNotMigrated) {
		err = d.create(ctx)
	} else if err == nil {
		err = d.checkIndex(ctx)
	}
	if err == nil && d.sharded {
		err = d.shardCollection(ctx)
	}
	if err == nil {
		err = d.checkShards(ctx, allShards)
	}
	if err == nil {
		_, err = d.docs.InsertOne(ctx, formatDoc{Doc: formatRef.doc(), Version: formatVersion})
	}

	if mongo.IsDuplicateKeyError(err) {
		return nil // An earlier or concurrent Migrate has written the format document.
	}
	return err
}

// create creates the collection and the tag index. It fails if the collection has documents of something else.
func (d *DB) create(ctx context.Context) error {
	// If there is a document, check the format again, because a concurrent Migrate may have finished meanwhile.
	if err := d.docs.FindOne(ctx, bson.M{}).Err(); err == nil && d.checkFormat(ctx) != nil {
		return fmt.Errorf("%w: %s holds other documents: choose another Config.Collection, or restore again if a restore has failed",
			ErrSchema, d.docs.Name())
	} else if err != nil && !errors.Is(err, mongo.ErrNoDocuments) {
		return err
	}

	// This fails if the collection exists with options, such as a collation that makes keys equal.
	if err := d.docs.Database().CreateCollection(ctx, d.docs.Name()); err != nil {
		return err
	}

	_, err := d.docs.Indexes().CreateOne(ctx, mongo.IndexModel{
		Keys:    bson.D{{Key: "tags", Value: 1}, {Key: "_id", Value: 1}},
		Options: options.Index().SetName(tagIndex).SetPartialFilterExpression(bson.M{"tags": bson.M{"$exists": true}}),
	})
	return err
}

// shardCollection shards the collection, unless that is done. It creates the hashed index only once the server has shown
// that the user may shard, because isSharded may have to take that index as proof.
func (d *DB) shardCollection(ctx context.Context) error {
	if done, err := d.isSharded(ctx); done || err != nil {
		return err
	}

	key := bson.M{"k": "hashed"}
	command := bson.D{{Key: "shardCollection", Value: d.namespace()}, {Key: "key", Value: key}}
	err := d.admin(ctx, command).Err()
	if hasCode(err, codeInvalidOptions) { // A collection with documents needs the index first.
		_, err = d.docs.Indexes().CreateOne(ctx, mongo.IndexModel{Keys: key})
		if err == nil {
			err = d.admin(ctx, command).Err()
		}
	}

	if isDenied(err) {
		return fmt.Errorf(`the collection is not sharded: run sh.shardCollection(%q, {k: "hashed"}), `+
			"or Migrate once with the enableSharding right and without the strict Stable API: %w", d.namespace(), err)
	}
	return err
}

// isSharded reports whether the collection is sharded, and needs only the read role. The strict Stable API does not allow
// collStats, so there the hashed index counts as proof.
func (d *DB) isSharded(ctx context.Context) (bool, error) {
	indexes, err := d.docs.Indexes().ListSpecifications(ctx)
	hasHashedIndex := slices.ContainsFunc(indexes, func(index mongo.IndexSpecification) bool {
		kind, _ := index.KeysDocument.Lookup("k").StringValueOK()
		return kind == "hashed"
	})
	if !hasHashedIndex {
		return false, err
	}

	stats, err := d.docs.Database().RunCommand(ctx, bson.D{{Key: "collStats", Value: d.docs.Name()}}).Raw()
	if hasCode(err, codeAPIStrict) {
		return true, nil
	}
	sharded, _ := stats.Lookup("sharded").BooleanOK()
	return sharded, err
}

// checkShards tries a transaction on the shard of p, or on all shards. A mongos does not reveal how they journal, but
// a shard that does not journal majority writes rejects every transaction.
func (d *DB) checkShards(ctx context.Context, p partition) (err error) {
	if d.sharded {
		_, err = d.barrier(ctx, p)
	}
	return err
}

// admin runs a command in the admin database, outside any session of ctx.
func (d *DB) admin(ctx context.Context, command bson.D) *mongo.SingleResult {
	return d.database.Client().Database("admin").RunCommand(withoutSession(ctx), command)
}

var errNotMigrated = fmt.Errorf("%w: call Migrate first", ErrSchema)

// checkFormat fails with [ErrSchema] unless the collection has the format that this build reads.
func (d *DB) checkFormat(ctx context.Context) error {
	format, err := get[formatDoc](withoutSession(ctx), d.docs, formatRef)
	switch {
	case err != nil:
		return err
	case format.Version == 0:
		return fmt.Errorf("collection %s: %w", d.docs.Name(), errNotMigrated)
	case format.Version != formatVersion:
		return fmt.Errorf("%w: %s has format %d and this build reads format %d: upgrade goferry", ErrSchema, d.docs.Name(), format.Version, formatVersion)
	}
	return nil
}

// checkIndex fails with [ErrUnsafe] unless queries can use the tag index. mongorestore builds it after it has loaded all
// documents, so without it the collection may hold entries without their IDs. Creating it would only hide that.
//
// Unlike a listing of the indexes, the query needs no shard besides that of the format document.
func (d *DB) checkIndex(ctx context.Context) error {
	_, err := find[ref](withoutSession(ctx), d, tagged("!none").where("k", "$eq", formatRef.Partition))
	if hasCode(err, codeBadValue) {
		return fmt.Errorf("%s: %w", d.docs.Name(), errNoIndex)
	}
	return err
}

// checkServer fails with [ErrUnsafe] if the server cannot provide durable transactions. It also sets d.sharded.
func (d *DB) checkServer(ctx context.Context) error {
	const wireVersionOf8 = 25
	var hello struct {
		Message     string `bson:"msg"`
		ReplicaSet  string `bson:"setName"`
		WireVersion int    `bson:"maxWireVersion"`
	}
	err := d.admin(ctx, bson.D{{Key: "hello", Value: 1}}).Decode(&hello)
	d.sharded = hello.Message == "isdbgrid" // That is how a mongos identifies itself.

	switch {
	case err != nil:
		return err
	case hello.WireVersion < wireVersionOf8:
		return fmt.Errorf("%w: upgrade to MongoDB 8.0 or later", ErrUnsafe)
	case d.sharded:
		return nil // See checkShards.
	case hello.ReplicaSet == "":
		return fmt.Errorf("%w: a standalone server has no transactions: start mongod with --replSet and run rs.initiate(); one member is enough", ErrUnsafe)
	}
	return d.checkJournal(ctx)
}

// checkJournal fails if the replica set acknowledges majority writes before they are journaled.
func (d *DB) checkJournal(ctx context.Context) error {
	reply, err := d.admin(ctx, bson.D{{Key: "replSetGetConfig", Value: 1}}).Raw()
	if isDenied(err) {
		return nil // The check needs the clusterMonitor role. Writes ask for the journal regardless.
	}

	if journaled, ok := reply.Lookup("config", journalSetting).BooleanOK(); ok && !journaled {
		return errUnjournaled
	}
	return err
}
