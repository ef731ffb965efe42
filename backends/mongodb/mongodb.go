// Package mongodb stores records and logs in a MongoDB replica set or sharded cluster, version 8.0
// or later. Call [Migrate] once, then [Open] in every process.
//
// # Durability
//
// Writes are transactions that a majority has journaled, and reads are linearizable, whatever
// concerns and read preference the client has. A session in the caller's context is not used.
//
// # Sharding
//
// Everything is in one collection, sharded by a hash of kind and key. A commit to an existing key
// involves only that key's shard, unless a transactional view writes elsewhere.
//
// # Limits
//
// Keys, IDs and view names are any bytes, up to 4,096 each. A body, state, entry or row must stay
// below 15 MiB, and a commit below 32 MiB. Anything larger fails with backends.ErrTooLarge.
//
// A process that dies or freezes inside a transaction blocks writes to its keys until the server
// aborts that transaction. Lower the servers' transactionLifetimeLimitSeconds from 60 to 10.
package mongodb

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.mongodb.org/mongo-driver/v2/mongo/readconcern"
	"go.mongodb.org/mongo-driver/v2/mongo/readpref"
	"go.mongodb.org/mongo-driver/v2/mongo/writeconcern"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/durable/group"
)

// Config configures a [DB]. In every field, the zero value means the default.
type Config struct {
	// Collection is the name of the collection, which must hold nothing else. Default "goferry".
	Collection string
	// Timeout bounds a read of one key, a transaction with its retries, and separately its commit,
	// so that callers without a deadline get past a frozen server. Keep it above the 5 s that a
	// transactional view may take. Default 20 s.
	Timeout time.Duration

	_ struct{}
}

// DB uses one collection. Make one with [Open]. A DB is safe for concurrent use, and any number of
// processes may share the collection.
type DB struct {
	database *mongo.Database // With the caller's options, for views.
	docs     *mongo.Collection
	concern  *writeconcern.WriteConcern
	timeout  time.Duration

	// On a replica set, concurrent callers share requests. On a sharded cluster the groups are nil:
	// sharing would need two-phase commits, and let one shard's outage stall the keys of others.
	sharded     bool
	barriers    *group.Group[*bson.Timestamp]
	reads       *group.Group[*logRead]
	updates     *updateGroup
	viewUpdates *updateGroup // Separate, so that a slow view delays no other write.

	mu       sync.Mutex
	closed   bool // Guarded by mu.
	sessions sync.WaitGroup
}

const groupWorkers, groupSize = 2, 64

// Open returns a DB on a database of the caller's client. It writes no data. It fails with
// [ErrSchema] before [Migrate] has run, and with [ErrUnsafe] on an unsuitable server. It panics if
// database is nil. Call [DB.Close] before disconnecting the client.
func Open(ctx context.Context, database *mongo.Database, config Config) (*DB, error) {
	d, err := newDB(ctx, database, config)
	if err == nil {
		err = d.checkFormat(ctx)
	}
	if err == nil {
		err = d.checkShards(ctx, formatRef.Partition) // A process must be able to start while another shard is down.
	}
	if err != nil {
		return nil, fmt.Errorf("mongodb: open %s: %w", database.Name(), err)
	}
	if !d.sharded {
		d.barriers = group.New(groupWorkers, groupSize, d.sharedBarrier)
		d.reads = group.New(groupWorkers, groupSize, d.readLogs)
		d.updates = group.New(groupWorkers, groupSize, d.updateTogether)
		d.viewUpdates = group.New(groupWorkers, groupSize, d.updateTogether)
	}
	return d, nil
}

func newDB(ctx context.Context, database *mongo.Database, config Config) (*DB, error) {
	if database == nil {
		panic("mongodb: database is nil")
	}
	if config.Timeout < 0 {
		return nil, fmt.Errorf("Config.Timeout is negative: %v", config.Timeout)
	}
	d := &DB{
		database: database,
		concern:  &writeconcern.WriteConcern{W: "majority", Journal: new(true)},
		timeout:  cmp.Or(config.Timeout, 20*time.Second),
	}
	own := database.Client().Database(database.Name(), options.Database().
		SetWriteConcern(d.concern).SetReadConcern(readconcern.Majority()).SetReadPreference(readpref.Primary()).
		SetRegistry(bson.NewRegistry()).SetBSONOptions(&options.BSONOptions{}))
	d.docs = own.Collection(cmp.Or(config.Collection, "goferry"))
	return d, d.checkServer(ctx)
}

// Close rejects further operations and waits for those that are running. It does not disconnect
// the client, and may be called more than once.
func (d *DB) Close() error {
	d.mu.Lock()
	d.closed = true
	d.mu.Unlock()
	if !d.sharded {
		d.updates.Close()
		d.viewUpdates.Close()
		d.reads.Close()
		d.barriers.Close()
	}
	d.sessions.Wait()
	return nil
}

// Kind returns the engine for the records and logs of one kind, from which package durable makes a
// store. Kinds are independent namespaces. Kind panics unless name has 1 to 64 ASCII letters,
// digits, dashes, dots and underscores.
func (d *DB) Kind(name string) durable.Kind {
	durable.CheckKind(name)
	return engine{d, name}
}

// engine is the DB for the stores of one kind.
type engine struct {
	*DB
	kind string
}

var (
	_ durable.TxEngine     = engine{}
	_ durable.Copier       = engine{}
	_ durable.LogCopier    = engine{}
	_ durable.KeyRegistrar = engine{}
)
