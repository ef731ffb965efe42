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

// withoutSession hides any session in ctx, so that a request does not join the caller's transaction.
func withoutSession(ctx context.Context) context.Context { return mongo.NewSessionContext(ctx, nil) }

// allShards stands for a partition in reads that span keys.
const allShards partition = ""

// barrier returns a cluster time that includes every write to partitions that was acknowledged before the call.
//
// It commits a read-only transaction. For that the server replicates a no-op, which a deposed primary
// cannot do. A linearizable read does the same, but does not flush the primary's journal, and so takes
// up to 100 ms whenever the majority needs the primary.
func (d *DB) barrier(ctx context.Context, partitions ...partition) (bson.Timestamp, error) {
	// The filter matches no document. Its shard keys only decide which shards take part in the transaction.
	filter := bson.M{"_id": ""}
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
		return bson.Timestamp{}, failed.Err // Drop the class, which may be "unknown", because nothing was written.
	}

	// The session began at the signature, so only a later time comes from the server.
	if at := session.OperationTime(); at.After(*d.signature()) {
		return *at, nil
	}
	return bson.Timestamp{}, errors.New("the server reported no operation time")
}

// scanTimeout bounds reads that span keys, and those that page or count the rows of a key, unless Config.Timeout is
// longer. It is how long the server keeps a snapshot by default.
const scanTimeout = 5 * time.Minute

// withSnapshot runs body on one majority-committed snapshot, which has every write to p that was acknowledged before
// the call. p may be allShards.
func (d *DB) withSnapshot(ctx context.Context, p partition, body func(context.Context) error) error {
	timeout := d.timeout
	if p == allShards {
		timeout = max(timeout, scanTimeout)
	}
	return d.withSnapshotFor(ctx, p, timeout, body)
}

// withSnapshotFor is like withSnapshot, with this timeout for body.
func (d *DB) withSnapshotFor(ctx context.Context, p partition, timeout time.Duration, body func(context.Context) error) error {
	current, err := d.read(ctx, readRequest{p: p})
	if err != nil {
		return err
	}

	bounded, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	return classify(ctx, d.readAt(bounded, current.at, body))
}

// readAt runs body on the snapshot at a cluster time. body must read through the context that it is given.
func (d *DB) readAt(ctx context.Context, at bson.Timestamp, body func(context.Context) error) error {
	session, err := d.startSession(options.Session().SetSnapshot(true).SetSnapshotTime(at))
	if err != nil {
		return err
	}
	defer d.endSession(ctx, session)

	return body(mongo.NewSessionContext(ctx, session))
}

// txFunc is the body of a transaction. It reads through ctx and adds its writes to w. It runs again if the transaction
// is retried.
type txFunc func(ctx context.Context, w *writeSet) error

// transact runs body in a transaction that no other key shares, and retries transient errors such as write
// conflicts. view is the transactional view that body may run, or "".
//
// The driver's WithTransaction is not used, because it would ignore ctx while committing, and hide whether it has sent
// a commit.
func (d *DB) transact(ctx context.Context, p partition, view string, body txFunc) error {
	gate := d.shardOf(p).gate
	maxWait := d.timeout
	if view != "" {
		maxWait = min(maxWait, d.catchUpTimeout()) // After this wait, the caller commits without the view.
	}

	tries := 0
	return d.retry(ctx, math.MaxInt, d.timeout, func(work context.Context) error {
		tries++

		run := func() error {
			return classify(ctx, gate.Do(work, p.gateKey(view), maxWait, func(work context.Context) error {
				d.countTransaction(1)
				return d.attempt(ctx, work, body)
			}))
		}
		if view == "" {
			return run()
		}

		// The views of several keys may write the same document. So the first retry runs exclusively.
		exclusive := tries == 2 && !d.viewConflicts.lostRecently()
		return d.viewConflicts.run(work, exclusive, run)
	})
}

// maxBackoff keeps the retries of locked keys, three requests each, from loading the server.
const maxBackoff = 500 * time.Millisecond

// retry calls try up to tries times, with a jittered backoff, as long as it fails with a transient error. The context
// work is the same for all calls, and ends after limit. retry gives up early if too little of that time remains.
func (d *DB) retry(ctx context.Context, tries int, limit time.Duration, try func(work context.Context) error) error {
	deadline := time.Now().Add(limit)
	work, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()

	for backoff := 2 * time.Millisecond; ; backoff = min(2*backoff, maxBackoff) {
		err := try(work)
		tries--
		if tries == 0 || !isTransient(err) || time.Until(deadline) < 2*backoff {
			return err
		}

		schedule.Sleep(ctx, rand.N(backoff))
	}
}

// attempt runs body in one transaction, and returns a classified error.
//
// ctx is the caller's context. work derives from it, and bounds only the part before the commit, so a timeout of work
// is a definite failure. If ctx ends, attempt returns an unknown outcome without waiting for the commit or abort.
// That continues in the background, or the server would keep the locks.
func (d *DB) attempt(ctx, work context.Context, body txFunc) error {
	session, err := d.sessionAfter(d.signature())
	if err != nil {
		return classify(ctx, err)
	}

	bodyErr := classify(ctx, d.runBody(work, session, body))
	if hasCode(bodyErr, codeWriteConflict, codeLockTimeout) {
		d.abandonedSearch.request() // The lock may belong to a dead process, or to an index build that waits for one.
	}

	outcome := make(chan error, 1)
	go func() { outcome <- d.commitOrAbort(context.WithoutCancel(ctx), session, bodyErr) }()

	// Do not wait long for an abort. It may be waiting for an unavailable shard that only a view uses.
	var slowAbort <-chan time.Time
	if bodyErr != nil {
		slowAbort = time.After(time.Second)
	}

	select {
	case err := <-outcome:
		return err
	case <-slowAbort:
		return bodyErr
	case <-ctx.Done():
		return unknown(ctx.Err())
	}
}

// abortTimeout bounds an abort, so that the aborts for an unavailable shard do not use up the client's connections.
//
// It has a price. If an outage of 3 to 8 s begins inside a transaction, the abort gives up, and the key stays locked after
// the outage, until endAbandoned ends the transaction. An abort that lasts until then would avoid that delay, but such
// aborts take all connections while replication stalls, and hold up Close.
const abortTimeout = 3 * time.Second

// commitOrAbort commits the transaction of session if bodyErr is nil. Otherwise it aborts it and returns bodyErr. Either
// way it ends the session.
func (d *DB) commitOrAbort(ctx context.Context, session *mongo.Session, bodyErr error) error {
	limit := d.timeout
	if bodyErr != nil {
		limit = min(limit, abortTimeout)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	defer d.endSession(ctx, session)

	if bodyErr != nil {
		return bodyErr // Ending the session aborts the transaction.
	}
	if err := session.CommitTransaction(ctx); err != nil {
		return commitError(err)
	}

	// Later polls must see this commit: see readRecent.
	d.mu.Lock()
	defer d.mu.Unlock()
	if at := session.OperationTime(); at.After(d.lastCommitTime) {
		d.lastCommitTime = *at
	}
	return nil
}

// runBody starts a transaction, runs body, and sends the writes that are still buffered. It does not commit.
func (d *DB) runBody(ctx context.Context, session *mongo.Session, body txFunc) error {
	err := session.StartTransaction(options.Transaction().
		SetReadConcern(readconcern.Snapshot()).SetReadPreference(readpref.Primary()).SetWriteConcern(d.concern))
	if err != nil {
		return err
	}

	ctx = mongo.NewSessionContext(ctx, session)
	w := &writeSet{docs: d.docs}
	if err := body(ctx, w); err != nil {
		return err
	}
	return w.flush(ctx)
}
