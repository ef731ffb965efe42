package mongodb

import (
	"context"
	"time"

	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/stable/hint"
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

// ForTx returns the engine for views whose function takes the type of tx.
func (e engine) ForTx(tx any) durable.TxEngine {
	if _, ok := tx.(*Batch); ok {
		return batchEngine{e}
	}
	return e
}

// batchEngine runs views that take a [Batch]. Such a view only queues writes, so its function runs before the
// transaction, and its key can share that transaction with others.
type batchEngine struct{ engine }

func (e batchEngine) CommitLogWith(
	ctx context.Context, key string, fence backends.Fence, state []byte, added []durable.StoredEntry, view string, write viewFunc,
) (backends.Fence, []backends.Mark, error) {
	views := viewsOf(ctx, view, write)
	for i, v := range views {
		b := new(Batch)
		if err := v.write(hint.WithViewTimeout(ctx, e.viewTimeout), b); err != nil {
			return 0, nil, refused(viewCause(err))
		}
		views[i].step = e.batchStep(b, e.viewTimeout)
	}

	return e.commitWithViews(ctx, logCommit{key: key, fence: fence, state: state, added: added, shared: true}, views)
}

// batchStep returns the part of a transaction that applies b. In a shared transaction it adds the writes of b to those
// of the other keys. Otherwise it sends them, within limit.
func (e batchEngine) batchStep(b *Batch, limit time.Duration) txFunc {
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

func (e batchEngine) MoveMarkWith(ctx context.Context, key string, read backends.Mark, move backends.Move, write viewFunc) (backends.Mark, error) {
	b := new(Batch)
	if err := write(hint.WithViewTimeout(ctx, e.viewTimeout), b); err != nil {
		return backends.Mark{}, refused(viewCause(err))
	}
	return e.move(ctx, key, read, move, e.batchStep(b, e.catchUpTimeout()), true)
}

// RepairView calls write inside the transaction, unlike the other methods, because write checks the view while the
// checkpoint is locked.
func (e batchEngine) RepairView(ctx context.Context, key, view string, write viewFunc) error {
	return e.engine.RepairView(ctx, key, view, func(ctx context.Context, _ any) error {
		var b Batch
		if err := write(ctx, &b); err != nil {
			return err
		}
		return b.send(ctx, e.database, e.catchUpTimeout())
	})
}
