package postings

import (
	"context"
	"errors"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.mongodb.org/mongo-driver/v2/mongo/writeconcern"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/mongodb"
	"github.com/goferry/goferry/backends/mongodb/mongotest"
)

// mongoSet is a replica set of one member, or shards of one member each, with one database per data set.
type mongoSet struct {
	uri   string
	admin *mongo.Client
}

// mongoLine is a row. Its _id makes the baseline idempotent.
type mongoLine struct {
	Key     string  `bson:"_id"`
	Posting posting `bson:",inline"`
	Result  result  `bson:",inline"`
}

func mongoKey(p posting) string { return p.Account + "/" + p.ID }

func startMongoDB(ctx context.Context, dir string, accounts int) (*server, error) {
	return startMongo(ctx, mongotest.Config{Dir: dir}, accounts)
}

func startShards(ctx context.Context, dir string, accounts int) (*server, error) {
	return startMongo(ctx, mongotest.Config{Dir: dir, Shards: 2}, accounts)
}

func startMongo(ctx context.Context, config mongotest.Config, accounts int) (*server, error) {
	cluster, err := mongotest.Start(ctx, config)
	if err != nil {
		return nil, err
	}
	m := mongoSet{uri: cluster.URI("")}
	if m.admin, err = mongo.Connect(m.options()); err != nil {
		return nil, errors.Join(err, cluster.Close())
	}
	stop := func() error { return errors.Join(m.admin.Disconnect(ctx), cluster.Close()) }
	cache := bson.D{{Key: "setParameter", Value: 1}, {Key: "wiredTigerEngineRuntimeConfig", Value: "cache_size=2G"}}
	for shard := range max(config.Shards, 1) {
		err = errors.Join(err, cluster.Members(shard)[0].Client().Database("admin").RunCommand(ctx, cache).Err())
	}
	if config.Shards > 0 {
		err = errors.Join(err, m.shardBaseline(ctx, "plain.account", "_id"), m.shardBaseline(ctx, "plain.statement", "account"))
	}
	if err := errors.Join(err, m.prepare(ctx, accounts)); err != nil {
		return nil, errors.Join(err, stop())
	}
	return &server{
		contenders: []contender{
			{transaction, "plain", m.openTransaction},
			{pipeline, "pipeline", onStore(m.store, openPipeline, mongoQueue)},
			{pipelineTx, "pipeline", onStore(m.store, openPipeline, mongoInsert)},
			{service, "service", onStore(m.store, openService, mongoQueue)},
		},
		statement: m.statement, close: stop,
	}, nil
}

func (m mongoSet) options() *options.ClientOptions {
	return options.Client().ApplyURI(m.uri).SetWriteConcern(&writeconcern.WriteConcern{W: "majority", Journal: new(true)})
}

// shardBaseline puts an account and its statement on the same shard, so the baseline needs no
// two-phase commit.
func (m mongoSet) shardBaseline(ctx context.Context, collection, field string) error {
	admin := m.admin.Database("admin")
	err := admin.RunCommand(ctx, bson.D{{Key: "shardCollection", Value: collection}, {Key: "key", Value: bson.M{field: "hashed"}}}).Err()
	for shard, from := range map[string]any{"shard0": bson.MinKey{}, "shard1": int64(0)} {
		move := bson.D{{Key: "moveRange", Value: collection}, {Key: "toShard", Value: shard}, {Key: "min", Value: bson.M{field: from}}}
		err = errors.Join(err, admin.RunCommand(ctx, move).Err())
	}
	return err
}

func (m mongoSet) prepare(ctx context.Context, accounts int) error {
	for _, data := range []string{"plain", "pipeline", "service"} {
		if _, err := m.admin.Database(data).Collection("statement").Indexes().CreateOne(ctx, mongo.IndexModel{Keys: statementOrder}); err != nil {
			return err
		}
	}
	heads := make([]bson.M, accounts)
	for n := range heads {
		heads[n] = bson.M{"_id": account(n), "pos": int64(0), "balance": int64(0)}
	}
	_, err := m.admin.Database("plain").Collection("account").InsertMany(ctx, heads)
	return err
}

var statementOrder = bson.D{{Key: "account", Value: 1}, {Key: "pos", Value: 1}}

func (m mongoSet) connect(ctx context.Context, c *client) (*mongo.Database, error) {
	conn, err := mongo.Connect(m.options().SetDialer(c).SetMinPoolSize(uint64(c.conns)).SetMaxPoolSize(uint64(c.conns)))
	if err != nil {
		return nil, err
	}
	c.onClose(func() error { return conn.Disconnect(ctx) })
	return conn.Database(c.data), conn.Ping(ctx, nil)
}

func (m mongoSet) store(ctx context.Context, c *client) (goferry.DB, error) {
	if err := mongodb.Migrate(ctx, m.admin.Database(c.data), mongodb.Config{}); err != nil {
		return nil, err
	}
	database, err := m.connect(ctx, c)
	if err != nil {
		return nil, err
	}
	db, err := mongodb.Open(ctx, database, mongodb.Config{})
	if err == nil {
		c.onClose(db.Close)
	}
	return db, err
}

func mongoInserts(rows []row) []mongo.WriteModel {
	writes := make([]mongo.WriteModel, len(rows))
	for i, r := range rows {
		writes[i] = mongo.NewInsertOneModel().SetDocument(mongoLine{mongoKey(r.posting), r.posting, r.result})
	}
	return writes
}

func mongoQueue(_ context.Context, batch *mongodb.Batch, rows []row) error {
	batch.Queue("statement", mongoInserts(rows)...)
	return nil
}

func mongoInsert(ctx context.Context, tx mongodb.Tx, rows []row) error {
	if len(rows) == 0 {
		return nil
	}
	_, err := tx.Collection("statement").BulkWrite(ctx, mongoInserts(rows))
	return err
}

// openTransaction allows one transaction per connection. More would only add write conflicts.
func (m mongoSet) openTransaction(ctx context.Context, c *client) (process, error) {
	database, err := m.connect(ctx, c)
	slots := make(chan struct{}, c.conns)
	return process{post: func(ctx context.Context, p posting) (result, error) {
		slots <- struct{}{}
		defer func() { <-slots }()
		return mongoTransaction(ctx, database, p)
	}}, err
}

// mongoTransaction takes three round trips. Its insert doubles as the check for a duplicate.
func mongoTransaction(ctx context.Context, database *mongo.Database, p posting) (result, error) {
	session, err := database.Client().StartSession()
	if err != nil {
		return result{}, err
	}
	defer session.EndSession(ctx)
	line, statement := mongoLine{Key: mongoKey(p), Posting: p}, database.Collection("statement")
	_, err = session.WithTransaction(ctx, func(ctx context.Context) (any, error) {
		covered := bson.M{"_id": p.Account, "balance": bson.M{"$gte": -p.Amount}}
		err := database.Collection("account").FindOneAndUpdate(ctx, covered, bson.M{"$inc": bson.M{"pos": 1, "balance": p.Amount}}).Decode(&line.Result)
		if err != nil {
			return nil, err
		}
		line.Result.Balance += p.Amount
		return statement.InsertOne(ctx, line)
	})
	if errors.Is(err, mongo.ErrNoDocuments) || mongo.IsDuplicateKeyError(err) {
		if err = statement.FindOne(ctx, bson.M{"_id": line.Key, "account": p.Account}).Decode(&line); errors.Is(err, mongo.ErrNoDocuments) {
			return result{}, nil
		}
	}
	return line.Result, err
}

func (m mongoSet) statement(ctx context.Context, data string, each func(row)) error {
	cursor, err := m.admin.Database(data).Collection("statement").Find(ctx, bson.M{}, options.Find().SetSort(statementOrder))
	if err != nil {
		return err
	}
	var lines []mongoLine
	err = cursor.All(ctx, &lines)
	for _, line := range lines {
		each(row{line.Posting, line.Result})
	}
	return err
}
