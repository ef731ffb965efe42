package mongodb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/base/hint"
)

// Tx is the argument of a transactional view (projected.InTx).
//
// As always with this driver, the transaction travels in the context. Pass the view's ctx to every
// operation: one that gets another context is not part of the transaction. Do not use ctx
// concurrently or after the view returns, and do not commit or abort its session.
//
// Transactions have snapshot isolation. If two write the same document, one is rolled back and its
// view runs again, so return the driver's errors or wrap them with %w.
type Tx struct{ database *mongo.Database }

// Collection returns a collection of the database that was passed to [Open]. Any other collection
// of the same client works too.
func (t Tx) Collection(name string) *mongo.Collection { return t.database.Collection(name) }

// CheckTx returns an error unless the function of a view may take a t.
func (engine) CheckTx(t reflect.Type) error {
	if t == reflect.TypeFor[*Batch]() || reflect.TypeFor[Tx]().AssignableTo(t) {
		return nil
	}
	return fmt.Errorf("%v is neither *mongodb.Batch nor mongodb.Tx", t)
}

// viewFunc is the function of a transactional view. Its argument tx is a [Tx] or a *[Batch].
type viewFunc = func(ctx context.Context, tx any) error

// maxViewRuns is how often one operation may run its view. Once Config.ViewTimeout has passed, the limit is two runs.
// The operation is then rejected, so that a blocked view does not hold up a commit.
const maxViewRuns = 8

// catchUpTimeout returns how long a view may run outside a commit.
func (d *DB) catchUpTimeout() time.Duration { return hint.CatchUpFactor * d.viewTimeout }

// viewStep returns the part of a transaction that runs write. The result serves one operation, and counts the runs over
// that operation's retries.
func (d *DB) viewStep(write viewFunc) txFunc {
	began := time.Now()
	runs := 0
	lastCause := "a write conflict, or an error that the view ignored"

	return func(ctx context.Context, w *writeSet) error {
		if runs == maxViewRuns || runs > 1 && time.Since(began) > d.viewTimeout {
			return fmt.Errorf("the transaction of the view was aborted %d times: %s", runs, lastCause)
		}

		// Send the buffered writes first, so that the view runs only once the transaction has their locks.
		if err := w.flush(ctx); err != nil {
			return err
		}

		runs++
		session := mongo.SessionFromContext(ctx)
		number := transactionNumber(session)
		err := write(ctx, Tx{d.database})

		// The view can reach the session through its context, and may have committed or aborted the transaction.
		if !session.TransactionRunning() || transactionNumber(session) != number {
			return unknown(errors.New("the view ended the transaction"))
		}
		if err == nil {
			return nil
		}

		err = viewCause(err)
		lastCause = err.Error()
		return refused(err)
	}
}

// transactionNumber returns the number of the session's transaction. It reveals a view that has ended the transaction
// and started another, whose commit would acknowledge entries that it does not have.
//
// It uses reflection, because the driver has no accessor for the number, and asking the server would add a request to
// every view. It returns 0 if a later driver has moved the field.
func transactionNumber(session *mongo.Session) int64 {
	v := reflect.ValueOf(session)
	for _, field := range []string{"clientSession", "Server", "TxnNumber"} {
		v = reflect.Indirect(v)
		if v.Kind() != reflect.Struct {
			return 0
		}
		v = v.FieldByName(field)
	}

	if !v.CanInt() {
		return 0
	}
	return v.Int()
}

// funcOf returns the function of view, which gets Config.ViewTimeout with its transaction.
func (d *DB) funcOf(view backends.TxView) viewFunc {
	return func(ctx context.Context, tx any) error {
		return view.Write(ctx, backends.TxArgs{Tx: tx, Timeout: d.viewTimeout})
	}
}

// CommitLogWith implements [durable.TxEngine].
func (e engine) CommitLogWith(
	ctx context.Context, key string, fence backends.Fence, state []byte, added []durable.StoredEntry, views []backends.TxView,
) (backends.Fence, []backends.Mark, error) {
	c := logCommit{key: key, fence: fence, state: state, added: added}
	if takesBatch(views[0]) {
		return e.commitWithBatches(ctx, c, views)
	}

	steps := make([]commitView, len(views))
	for i, view := range views {
		steps[i] = commitView{name: view.Name, step: e.viewStep(e.funcOf(view))}
	}
	return e.commitWithViews(ctx, c, steps)
}

// commitView is a view that can run in the transaction of a commit.
type commitView struct {
	name string
	step txFunc // Runs the view's function in the transaction. For a Batch it adds the writes that the function has queued.
}

// commitWithViews runs c, and in the same transaction those of views that are up to date. The checkpoints of those
// advance over the new entries. The other views stay pending, and catch up later.
func (e engine) commitWithViews(ctx context.Context, c logCommit, views []commitView) (backends.Fence, []backends.Mark, error) {
	c.view = views[0].name
	c.idle = hint.Of(ctx).Idle

	c.finish = func(ctx context.Context, w *writeSet, l *logState) error {
		var due []commitView
		for _, v := range views {
			advanced := l.advanceOver(v.name, c.added)
			if advanced {
				due = append(due, v)
			}
		}
		e.putLog(w, l)

		for _, v := range due {
			if err := v.step(ctx, w); err != nil {
				return err
			}
		}
		return nil
	}

	return e.commit(ctx, c)
}

// MoveMarkWith implements [durable.TxEngine].
func (e engine) MoveMarkWith(
	ctx context.Context, key string, read backends.Mark, move backends.Move, view backends.TxView,
) (backends.Mark, error) {
	if takesBatch(view) {
		return e.moveWithBatch(ctx, key, read, move, e.funcOf(view))
	}
	return e.move(ctx, key, read, move, e.viewStep(e.funcOf(view)), false)
}

// RepairView implements [durable.ViewRepairer].
func (e engine) RepairView(ctx context.Context, key string, view backends.TxView) error {
	if takesBatch(view) {
		return e.repairWithBatch(ctx, key, view.Name, e.funcOf(view))
	}
	return e.repairView(ctx, key, view.Name, e.funcOf(view))
}

// repairView runs write while the checkpoint of view is locked.
func (e engine) repairView(ctx context.Context, key, view string, write viewFunc) error {
	step := e.viewStep(write)
	at := e.partition(key).head().child(view)

	return e.transact(ctx, at.Partition, view, func(ctx context.Context, w *writeSet) error {
		w.lock(at)
		if err := w.flush(ctx); err != nil {
			return err
		}

		m, err := get[markDoc](ctx, e.docs, at)
		if err != nil || m.Fence == 0 {
			return cmp.Or(err, errConflict)
		}

		// The new fence makes every move fail that was prepared before the repair.
		m.Fence = newFence()
		w.put(at, m)
		return step(ctx, w)
	})
}
