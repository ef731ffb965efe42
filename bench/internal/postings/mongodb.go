package postings

import (
	"context"
	"errors"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/mongodb"
	"github.com/goferry/goferry/backends/mongodb/mongotest"
)

// mongoSet is a replica set of one member, with one database per data set.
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
	cluster, err := mongotest.Start(ctx, mongotest.Config{Dir: dir})
	if err != nil {
		return nil, err
	}
	m := mongoSet{cluster.URI("") + "&w=majority&journal=true", cluster.Members(0)[0].Client()}
	if err := m.prepare(ctx, accounts); err != nil {
		return nil, errors.Join(err, cluster.Close())
	}
	return &server{
		contenders: []contender{
			{transaction, "plain", m.openTransaction},
			{pipeline, "pipeline", onStore(m.store, openPipeline, mongoQueue)},
			{pipelineTx, "pipeline", onStore(m.store, openPipeline, mongoInsert)},
			{service, "service", onStore(m.store, openService, mongoQueue)},
		},
		statement: m.statement, close: cluster.Close,
	}, nil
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
	cache := bson.D{{Key: "setParameter", Value: 1}, {Key: "wiredTigerEngineRuntimeConfig", Value: "cache_size=2G"}}
	return errors.Join(err, m.admin.Database("admin").RunCommand(ctx, cache).Err())
}

var statementOrder = bson.D{{Key: "account", Value: 1}, {Key: "pos", Value: 1}}

func (m mongoSet) connect(ctx context.Context, c *client) (*mongo.Database, error) {
	conn, err := mongo.Connect(options.Client().ApplyURI(m.uri).SetDialer(c).SetMinPoolSize(uint64(c.conns)).SetMaxPoolSize(uint64(c.conns)))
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
		if err = statement.FindOne(ctx, bson.M{"_id": line.Key}).Decode(&line); errors.Is(err, mongo.ErrNoDocuments) {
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
