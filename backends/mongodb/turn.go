package mongodb

import (
	"context"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.mongodb.org/mongo-driver/v2/mongo/writeconcern"

	"github.com/goferry/goferry/schedule"
)

// TakeTurn adds a ticket to the key's queue, and polls until that ticket is the first. The queue is written
// outside transactions and without waiting for replication, because losing it costs only fairness.
func (e engine) TakeTurn(ctx context.Context, key string, wait, hold time.Duration) (release func()) {
	at := e.partition(key).queue()
	id := randomID()
	deadline := time.Now().Add(wait)
	docs := e.docs.Clone(options.Collection().SetWriteConcern(writeconcern.W1()))

	// leave removes the ticket, and the queue if that is then empty. If it fails, the ticket expires.
	leave := func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()

		q, err := updateQueue(ctx, docs, at, id)
		if err == nil && len(q.Tickets) == 0 {
			_, _ = docs.DeleteOne(ctx, bson.M{"_id": at.ID, "k": at.Partition, "tickets": bson.M{"$size": 0}})
		}
	}

	// The last request may run a little past the deadline, because interrupting a request closes its connection.
	ctx, cancel := context.WithDeadline(withoutSession(ctx), deadline.Add(slowAfter))
	defer cancel()

	ticket := bson.M{"id": id, "until": bson.M{"$add": bson.A{"$$NOW", (wait + hold).Milliseconds()}}}
	q, err := updateQueue(ctx, docs, at, 0, ticket)

	for pause := time.Millisecond; err == nil && len(q.Tickets) > 0; pause = min(2*pause, 8*time.Millisecond) {
		if q.Tickets[0].ID == id {
			return leave
		}
		if time.Until(deadline) < pause || schedule.Sleep(ctx, pause) != nil {
			break
		}
		q, err = updateQueue(ctx, docs, at, 0)
	}

	leave()
	return nil
}

// updateQueue atomically removes the expired tickets and the one with the ID remove, and appends the tickets add. No
// ticket has the ID 0. It returns the resulting queue.
func updateQueue(ctx context.Context, docs *mongo.Collection, at ref, remove int64, add ...any) (q queueDoc, err error) {
	kept := bson.M{"$filter": bson.M{
		"input": bson.M{"$ifNull": bson.A{"$tickets", bson.A{}}},
		"cond":  bson.M{"$and": bson.A{bson.M{"$gt": bson.A{"$$this.until", "$$NOW"}}, bson.M{"$ne": bson.A{"$$this.id", remove}}}},
	}}
	update := []bson.M{{"$set": bson.M{"tickets": bson.M{"$concatArrays": bson.A{kept, append(bson.A{}, add...)}}}}}
	opts := options.FindOneAndUpdate().SetUpsert(len(add) > 0).SetReturnDocument(options.After).SetHint(idIndex)

	err = docs.FindOneAndUpdate(ctx, at, update, opts).Decode(&q)
	if mongo.IsDuplicateKeyError(err) {
		return updateQueue(ctx, docs, at, remove, add...) // Another process has just created the queue.
	}
	return q, err
}
