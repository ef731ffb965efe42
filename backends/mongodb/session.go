package mongodb

import (
	"context"
	"errors"
	"math"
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
	session, err := d.database.Client().StartSession(opts)
	if err == nil {
		d.sessions.Add(1)
	}
	return session, err
}

// sessionAfter returns a session that sends at as the afterClusterTime of its first request.
func (d *DB) sessionAfter(at *bson.Timestamp) (*mongo.Session, error) {
	session, err := d.startSession(options.Session().SetCausalConsistency(true))
	if err == nil {
		_ = session.AdvanceOperationTime(at) // It fails only after the session has ended.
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

// barrier returns a cluster time that includes every write to partitions acknowledged before the call.
//
// It commits a read-only transaction. For that the server replicates a no-op, which a deposed primary
// cannot. A linearizable read does the same, but does not flush the primary's journal, and so takes
// up to 100 ms whenever the majority needs the primary.
func (d *DB) barrier(ctx context.Context, partitions ...partition) (bson.Timestamp, error) {
	filter := bson.M{"_id": ""} // No document has it.
	if d.sharded && !slices.Contains(partitions, allShards) {
		filter["k"] = bson.M{"$in": partitions}
	}
	var session *mongo.Session
	err := d.retry(ctx, math.MaxInt, d.timeout, func(work context.Context) error {
		return d.attempt(ctx, work, func(ctx context.Context, _ *writeSet) error {
			session = mongo.SessionFromContext(ctx)
			return ignoreAbsent(d.docs.FindOne(ctx, filter, options.FindOne().SetHint(idIndex)).Err())
		})
	})
	if failed, ok := errors.AsType[*backends.Error](err); ok {
		return bson.Timestamp{}, failed.Err // Without the class: nothing was written.
	}
	if at := session.OperationTime(); at.After(*d.signature()) {
		return *at, nil
	}
	return bson.Timestamp{}, errors.New("the server reported no operation time")
}

// countTime bounds reads across keys. It is how long the server keeps a snapshot.
const countTime = 5 * time.Minute

// snapshot runs body on one majority-committed snapshot that is current for p.
func (d *DB) snapshot(ctx context.Context, p partition, body func(context.Context) error) error {
	current, err := d.read(ctx, read{p: p})
	if err != nil {
		return err
	}
	timeout := d.timeout
	if p == allShards {
		timeout = max(timeout, countTime)
	}
	bounded, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return rejected(ctx, d.readAt(bounded, current.at, body))
}

func (d *DB) readAt(ctx context.Context, at bson.Timestamp, body func(context.Context) error) error {
	session, err := d.startSession(options.Session().SetSnapshot(true).SetSnapshotTime(at))
	if err != nil {
		return err
	}
	defer d.endSession(ctx, session)
	return body(mongo.NewSessionContext(ctx, session))
}

// txFunc is the body of a transaction. It reads through ctx, writes to w, and may run again.
type txFunc func(ctx context.Context, w *writeSet) error

// transact runs body in a transaction of its own, and retries transient errors such as write
// conflicts. view is the transactional view that body may run, or "".
//
// The driver's WithTransaction would ignore ctx while committing, and hide whether it sent a commit.
func (d *DB) transact(ctx context.Context, p partition, view string, body txFunc) error {
	gate, wait := d.shardOf(p).alone, d.timeout
	if view != "" {
		wait = min(wait, d.catchUpTime()) // Then the caller commits without the view.
	}
	tries := 0
	return d.retry(ctx, math.MaxInt, d.timeout, func(work context.Context) error {
		run := func() error {
			return rejected(ctx, gate.Do(work, p.in(view), wait, func(work context.Context) error {
				d.count(1)
				return d.attempt(ctx, work, body)
			}))
		}
		if tries++; view == "" {
			return run()
		}
		return d.viewConflicts.run(work, tries == 2 && !d.viewConflicts.futile(), run)
	})
}

// maxBackoff keeps the retries of locked keys, three requests each, from loading the server.
const maxBackoff = 500 * time.Millisecond

// retry repeats try after a transient error. The context of try ends after limit.
func (d *DB) retry(ctx context.Context, tries int, limit time.Duration, try func(work context.Context) error) error {
	deadline := time.Now().Add(limit)
	work, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	for backoff := 2 * time.Millisecond; ; backoff = min(2*backoff, maxBackoff) {
		err := try(work)
		if tries--; tries == 0 || !isTransient(err) || time.Until(deadline) < 2*backoff {
			return err
		}
		schedule.Sleep(ctx, rand.N(backoff))
	}
}

// attempt runs one transaction. work, which derives from ctx, bounds it up to its commit. The commit
// or abort continues after ctx is cancelled, or the server would keep the locks.
func (d *DB) attempt(ctx, work context.Context, body txFunc) error {
	session, err := d.sessionAfter(d.signature())
	if err != nil {
		return rejected(ctx, err)
	}
	failed := rejected(ctx, d.prepare(work, session, body))
	if hasCode(failed, codeWriteConflict) {
		d.conflicted.request()
	}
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

// abortTime keeps the aborts for an unavailable shard from using up the client's connections.
const abortTime = 3 * time.Second

// finish commits the transaction of session, or aborts it if it has failed.
func (d *DB) finish(ctx context.Context, session *mongo.Session, failed error) error {
	limit := d.timeout
	if failed != nil {
		limit = min(limit, abortTime)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	defer d.endSession(ctx, session)
	if failed != nil {
		return failed
	}
	if err := session.CommitTransaction(ctx); err != nil {
		return commitError(err)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if at := session.OperationTime(); at.After(d.committed) {
		d.committed = *at
	}
	return nil
}

// prepare runs a transaction up to its commit.
func (d *DB) prepare(ctx context.Context, session *mongo.Session, body txFunc) error {
	err := session.StartTransaction(options.Transaction().
		SetReadConcern(readconcern.Snapshot()).SetReadPreference(readpref.Primary()).SetWriteConcern(d.concern))
	if err != nil {
		return err
	}
	ctx, w := mongo.NewSessionContext(ctx, session), &writeSet{docs: d.docs}
	if err := body(ctx, w); err != nil {
		return err
	}
	return w.flush(ctx)
}
