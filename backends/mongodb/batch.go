package mongodb

import (
	"context"
	"reflect"
	"time"

	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
)

// Batch collects the writes of a transactional view whose function takes a *Batch instead of a [Tx].
// They are sent after the function returns. They share a transaction with the commits of other
// keys, which is faster when many keys are active. Each entry is still applied
// exactly once, and a write that fails affects only its key.
//
// Use a Tx if the function must read. A Batch is not safe for concurrent use, and is valid only until
// the function returns.
type Batch struct {
	writes map[string][]mongo.WriteModel // By collection.
}

// Queue adds writes to a collection of the database that was passed to [Open]. Those of one
// collection run in order. They are encoded later, so do not modify them.
func (b *Batch) Queue(collection string, writes ...mongo.WriteModel) {
	if b.writes == nil {
		b.writes = map[string][]mongo.WriteModel{}
	}
	if len(writes) > 0 {
		b.writes[collection] = append(b.writes[collection], writes...)
	}
}

// send runs the queued writes in the transaction of ctx, within limit. It uses at most half of the time that the
// transaction has left, so that its keys can still try alone or without the view.
func (b *Batch) send(ctx context.Context, database *mongo.Database, limit time.Duration) (err error) {
	defer failure.Recover(&err) // Encoding a value calls its methods, which may panic.

	deadline, _ := ctx.Deadline() // Every transaction has one.
	ctx, cancel := context.WithTimeout(ctx, min(limit, time.Until(deadline)/2))
	defer cancel()

	for collection, writes := range b.writes {
		if _, err := database.Collection(collection).BulkWrite(ctx, writes); err != nil {
			return err
		}
	}
	return nil
}

// takesBatch reports whether the function of view takes a [Batch]. Such a function only queues writes, so it runs before
// the transaction, and its key can share that transaction with others.
func takesBatch(view backends.TxView) bool { return view.TxType == reflect.TypeFor[*Batch]() }

// commitWithBatches collects the writes of views, and then runs them in one transaction with c.
func (e engine) commitWithBatches(ctx context.Context, c logCommit, views []backends.TxView) (backends.Fence, []backends.Mark, error) {
	steps := make([]commitView, len(views))
	for i, view := range views {
		b := new(Batch)
		if err := e.funcOf(view)(ctx, b); err != nil {
			return 0, nil, refused(viewCause(err))
		}
		steps[i] = commitView{name: view.Name, step: e.batchStep(b, e.viewTimeout)}
	}

	c.shared = true
	return e.commitWithViews(ctx, c, steps)
}

// batchStep returns the part of a transaction that applies b. In a shared transaction it adds the writes of b to those
// of the other keys. Otherwise it sends them, within limit.
func (e engine) batchStep(b *Batch, limit time.Duration) txFunc {
	alone := e.viewStep(func(ctx context.Context, _ any) error { return b.send(ctx, e.database, limit) })

	return func(ctx context.Context, w *writeSet) error {
		if w.shared == nil {
			return alone(ctx, w)
		}
		for collection, writes := range b.writes {
			w.shared.Queue(collection, writes...)
		}
		return nil
	}
}

// moveWithBatch collects the writes of a view, and then runs them in one transaction with the checkpoint update.
func (e engine) moveWithBatch(ctx context.Context, key string, read backends.Mark, move backends.Move, write viewFunc) (backends.Mark, error) {
	b := new(Batch)
	if err := write(ctx, b); err != nil {
		return backends.Mark{}, refused(viewCause(err))
	}
	return e.move(ctx, key, read, move, e.batchStep(b, e.catchUpTimeout()), true)
}

// repairWithBatch calls write inside the transaction, unlike a commit or a move, because write checks the view while the
// checkpoint is locked.
func (e engine) repairWithBatch(ctx context.Context, key, view string, write viewFunc) error {
	return e.repairView(ctx, key, view, func(ctx context.Context, _ any) error {
		var b Batch
		if err := write(ctx, &b); err != nil {
			return err
		}
		return b.send(ctx, e.database, e.catchUpTimeout())
	})
}
