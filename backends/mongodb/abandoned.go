package mongodb

import (
	"context"
	"hash/crc32"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo/readconcern"
)

const (
	// A transaction is abandoned once it has waited for its client this much longer than a view may
	// take. Ending one by mistake is safe: its commit fails and is retried.
	abandonedAfter = 3 * time.Second
	// A mongos keeps listing a transaction that the shards have ended.
	forgottenAfter = 5 * time.Minute
	// abandonedPause is the time between two searches while writes keep conflicting.
	abandonedPause = time.Second
)

// signature marks the transactions on this collection as their afterClusterTime. A time in 1970 has no
// effect, and is all that a client can attach to what $currentOp reports about an idle transaction.
func (d *DB) signature() *bson.Timestamp {
	return &bson.Timestamp{T: 1, I: crc32.ChecksumIEEE([]byte(d.namespace()))}
}

// endAbandoned ends the transactions that a dead, frozen or disconnected process has left open. The
// server would keep their locks for up to 90 s. Every user may list and end its own sessions, so this
// needs no rights. If it fails, the next write conflict repeats it.
func (d *DB) endAbandoned(ctx context.Context) {
	began, admin := time.Now(), d.ownDatabase("admin", readconcern.Local())
	cursor, err := admin.Aggregate(ctx, []bson.M{
		{"$currentOp": bson.M{"localOps": true}},
		{"$match": bson.M{
			"type": "idleSession",
			"transaction.parameters.readConcern.afterClusterTime": d.signature(),
			"transaction.timeInactiveMicros":                      bson.M{"$gt": (d.catchUpTime() + abandonedAfter).Microseconds(), "$lt": forgottenAfter.Microseconds()},
			"transaction.commitStartWallClockTime":                bson.M{"$exists": false},
		}},
		{"$project": bson.M{"id": "$lsid.id"}},
	})
	var sessions []bson.Raw
	// After a slow answer, a session may already be serving another operation.
	if err == nil && cursor.All(ctx, &sessions) == nil && len(sessions) > 0 && time.Since(began) < abandonedPause {
		d.admin(ctx, bson.D{{Key: "killSessions", Value: sessions}}) // An empty list would end all of the user's.
	}
}
