package fullsize

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/base/landed"
	"github.com/goferry/goferry/projected"
)

const (
	// fullBatch is the default of [ferry.Config].MaxBatch.
	fullBatch = 256
	// oneWay is the least time that a request or a reply travels. The most is twice that.
	oneWay = time.Millisecond
	// lossOdds says that one in so many replies to landed writes is lost at random.
	lossOdds = 5
)

// network lies between all processes and their store.
type network struct {
	lostReplies    atomic.Int64
	fullBatchesHit atomic.Int64 // The full batches that have lost a reply.

	mu     sync.Mutex
	random *rand.Rand // guarded by mu
}

// fullBatchKey is the key of an *atomic.Bool in the context of a full batch. It says whether the batch has lost a reply.
type fullBatchKey struct{}

// markIfFull returns a context from which the network can tell whether a request belongs to a full batch.
func markIfFull(ctx context.Context, batch ferry.Batch) context.Context {
	if batch.Size != fullBatch {
		return ctx
	}
	return context.WithValue(ctx, fullBatchKey{}, new(atomic.Bool))
}

// Read makes a request that writes nothing.
func (n *network) Read(request func()) {
	n.travel()
	request()
	n.travel()
}

// Write makes a request that reports whether it has landed, and returns an error if its reply is lost. That always
// happens to the first write of a full batch that lands, and to others at random.
func (n *network) Write(ctx context.Context, request func() (landed bool)) (lost error) {
	n.travel()
	landed := request()
	n.travel()

	if !landed {
		return nil
	}

	hit, isFullBatch := ctx.Value(fullBatchKey{}).(*atomic.Bool)
	switch {
	case isFullBatch && hit.CompareAndSwap(false, true):
		n.fullBatchesHit.Add(1)
	case n.draw(lossOdds) != 0:
		return nil
	}
	n.lostReplies.Add(1)
	return &backends.Error{Op: "write", Class: backends.ErrUnknown, Err: faults.ErrLost}
}

func (n *network) travel() { time.Sleep(oneWay + time.Duration(n.draw(int64(oneWay)))) }

// draw returns a random number below limit.
func (n *network) draw(limit int64) int64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.random.Int64N(limit)
}

// RemoteFold returns commit with its reads and writes behind the network of r.
func RemoteFold[R any, E error, K comparable, I any, ID comparable, S, O any](
	r *Run, commit fold.FoldWrite[R, E, K, I, ID, S, O],
) fold.FoldWrite[R, E, K, I, ID, S, O] {
	remote := commit

	remote.Read = func(env R, ctx context.Context, key K) (record S, err error) {
		r.Read(func() { record, err = commit.Read(env, ctx, key) })
		return record, err
	}
	if commit.ReadFor != nil {
		remote.ReadFor = func(env R, ctx context.Context, key K, ids []ID) (record S, err error) {
			r.Read(func() { record, err = commit.ReadFor(env, ctx, key, ids) })
			return record, err
		}
	}
	remote.Write = func(env R, ctx context.Context, key K, read, next S) (S, error) {
		return Send(r, ctx, func() (S, error) { return commit.Write(env, ctx, key, read, next) })
	}
	return remote
}

// Remote returns write with its reads, commits and projections behind the network of r.
func Remote[R any, E error, K comparable, I any, ID comparable, S, O any](
	r *Run, write projected.ProjectedWrite[R, E, K, I, ID, S, O],
) projected.ProjectedWrite[R, E, K, I, ID, S, O] {
	remote := write

	remote.Fold = RemoteFold(r, write.Fold)
	landed.SetOnProvide(&remote.Fold, nil) // The wrapper of Project only injects faults.
	remote.Project = func(env R, ctx context.Context, key K, record S) (projected.Projection[ID], error) {
		return Send(r, ctx, func() (projected.Projection[ID], error) { return write.Project(env, ctx, key, record) })
	}
	return remote
}

// Send makes a write that has landed if it returns no error. If its reply is lost, so is its result.
func Send[Result any](r *Run, ctx context.Context, write func() (Result, error)) (result Result, err error) {
	lost := r.Write(ctx, func() bool {
		result, err = write()
		return err == nil
	})
	if lost != nil {
		var none Result
		return none, lost
	}
	return result, err
}
