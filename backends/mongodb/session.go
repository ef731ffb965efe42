package mongodb

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.mongodb.org/mongo-driver/v2/mongo/readconcern"
	"go.mongodb.org/mongo-driver/v2/mongo/readpref"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/schedule"
)

// startSession returns a session that Close waits for until endSession is called.
func (d *DB) startSession(opts *options.SessionOptionsBuilder) (*mongo.Session, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return nil, ErrClosed
	}
	session, err := d.database.Client().StartSession(opts.SetCausalConsistency(false))
	if err == nil {
		d.sessions.Add(1)
	}
	return session, err
}

// endSession aborts the session's transaction if it is still open.
func (d *DB) endSession(ctx context.Context, session *mongo.Session) {
	session.EndSession(ctx)
	d.sessions.Done()
}

func withoutSession(ctx context.Context) context.Context { return mongo.NewSessionContext(ctx, nil) }

// allShards is the partition of reads that span keys.
const allShards partition = ""

// barrier returns a cluster time that includes every write to p acknowledged before the call.
//
// It commits a read-only transaction. For that the server replicates a no-op, which a deposed primary
// cannot. A linearizable read does the same, but does not flush the primary's journal, and so takes
// up to 100 ms whenever the majority needs the primary.
func (d *DB) barrier(ctx context.Context, p partition) (bson.Timestamp, error) {
	filter := bson.M{"_id": ""} // No document has it.
	if p != allShards {
		filter["k"] = p
	}
	var session *mongo.Session
	err := d.transact(ctx, func(ctx context.Context, _ *writeSet) error {
		session = mongo.SessionFromContext(ctx)
		return ignoreAbsent(d.docs.FindOne(ctx, filter, options.FindOne().SetHint(idIndex)).Err())
	})
	if failed, ok := errors.AsType[*backends.Error](err); ok {
		return bson.Timestamp{}, failed.Err // Without the class: nothing was written.
	}
	if at := session.OperationTime(); at != nil {
		return *at, nil
	}
	return bson.Timestamp{}, errors.New("the server reported no operation time")
}

func (d *DB) sharedBarrier(ctx context.Context, times []*bson.Timestamp) []error {
	at, err := d.barrier(ctx, allShards)
	for _, t := range times {
		*t = at
	}
	return slices.Repeat([]error{err}, len(times))
}

// snapshot runs read on one majority-committed snapshot that is current for p.
func (d *DB) snapshot(ctx context.Context, p partition, read func(context.Context) error) (err error) {
	var at bson.Timestamp
	if d.sharded {
		at, err = d.barrier(ctx, p)
	} else {
		err = d.barriers.Do(ctx, &at)
	}
	if err != nil {
		return rejected(ctx, err)
	}
	session, err := d.startSession(options.Session().SetSnapshot(true).SetSnapshotTime(at))
	if err != nil {
		return rejected(ctx, err)
	}
	defer d.endSession(ctx, session)
	timeout := d.timeout
	if p == allShards {
		timeout = max(timeout, 5*time.Minute) // Counts may take as long as the server keeps a snapshot.
	}
	bounded, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return rejected(ctx, read(mongo.NewSessionContext(bounded, session)))
}

// txFunc is the body of a transaction. It reads through ctx, writes to w, and may run again.
type txFunc func(ctx context.Context, w *writeSet) error

// transact runs body in a transaction and retries transient errors, such as write conflicts. The
// driver's WithTransaction would ignore ctx while committing, and hide whether it sent a commit.
func (d *DB) transact(ctx context.Context, body txFunc) error {
	deadline := time.Now().Add(d.timeout)
	for backoff := 2 * time.Millisecond; ; backoff = min(2*backoff, 100*time.Millisecond) {
		err := d.attempt(ctx, deadline, body)
		if !isTransient(err) || time.Until(deadline) < 2*backoff {
			return err
		}
		schedule.Sleep(ctx, rand.N(backoff))
	}
}

// attempt runs one transaction. Its commit or abort continues after ctx is cancelled: the server
// would keep the locks of an abandoned transaction until that expires.
func (d *DB) attempt(ctx context.Context, deadline time.Time, body txFunc) error {
	session, err := d.startSession(options.Session())
	if err != nil {
		return rejected(ctx, err)
	}
	failed := rejected(ctx, d.prepare(ctx, session, deadline, body))
	outcome := make(chan error, 1)
	go func() { outcome <- d.finish(context.WithoutCancel(ctx), session, failed) }()
	var slowAbort <-chan time.Time
	if failed != nil { // The abort may be waiting for an unavailable shard that only a view uses.
		slowAbort = time.After(time.Second)
	}
	select {
	case err := <-outcome:
		return err
	case <-slowAbort:
		return failed
	case <-ctx.Done():
		return unknown(ctx.Err())
	}
}

// finish commits the transaction of session, or aborts it if it has failed.
func (d *DB) finish(ctx context.Context, session *mongo.Session, failed error) error {
	ctx, cancel := context.WithTimeout(ctx, d.timeout)
	defer cancel()
	defer d.endSession(ctx, session)
	if failed != nil {
		return failed
	}
	return commitError(session.CommitTransaction(ctx))
}

// prepare runs a transaction up to its commit.
func (d *DB) prepare(ctx context.Context, session *mongo.Session, deadline time.Time, body txFunc) error {
	err := session.StartTransaction(options.Transaction().
		SetReadConcern(readconcern.Snapshot()).SetReadPreference(readpref.Primary()).SetWriteConcern(d.concern))
	if err != nil {
		return err
	}
	ctx, cancel := context.WithDeadline(mongo.NewSessionContext(ctx, session), deadline)
	defer cancel()
	w := &writeSet{docs: d.docs, registries: map[string]registryDoc{}}
	if err := body(ctx, w); err != nil {
		return err
	}
	return w.flush(ctx)
}
