package projected

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/callctx"
	"github.com/goferry/goferry/internal/isolate"
)

// TxStore is a store of logs that runs functions of its users in its transactions. tx is what the
// database gives them. If write fails nothing is written, and the error is a refusal.
type TxStore[K comparable, S any, ID comparable, T any] interface {
	backends.LogStore[K, S, ID, T]

	// CommitWith is Commit. In the same transaction it runs write and moves the mark of view to the
	// end of the log, if the view shows all of the log that was read.
	CommitWith(ctx context.Context, key K, read, next backends.Log[S, ID, T], view string, write func(ctx context.Context, tx any) error) (backends.Log[S, ID, T], error)

	// MoveWith is Move. In the same transaction it runs write, if the store still holds the mark
	// that was read.
	MoveWith(ctx context.Context, key K, read backends.Mark, move backends.Move, write func(ctx context.Context, tx any) error) (backends.Mark, error)
}

// showTime is how long a function of a view may take at most. It holds locks, and the only
// connection that writes to a file.
const showTime = 5 * time.Second

// commitShowTime is how long it may delay a commit. A slower one runs again after the commit, where
// callers need not wait for it.
const commitShowTime = time.Second

// InTx returns a view in tables of your own, in the database that has the logs: name is its name in
// the store. show writes what the view shows of some entries, in the transaction that moves the
// mark of the view. Both happen or neither does, so that the view has every entry exactly once, and
// show need not look for those that are there. Tx is a type that the database has for it, such as
// *sqlite.Tx, *postgres.Batch or postgres.Tx.
//
// Give [LogView.Commit] to the fold. Then a commit shows its entries itself, in its own
// transaction, if the view lacks no others. If show fails there, the entries are committed without
// it.
//
// show gets the entries in their order, and may be called again with the same ones when the
// transaction did not happen: it must do nothing that the database cannot take back. It returns
// soon after its context has ended, which is after 5 seconds at most. What it panics with is its
// error, which is permanent.
//
// If it refuses some entries for good, with a permanent error, it gets them again in halves, until
// the one at fault is alone. That one is left out, as a [Tail] leaves out a row. When sweepers try
// it again and show takes it, the store forgets in the same transaction that it was left out. What
// the database refuses because of the data, such as a row that breaks a constraint, is a permanent
// error. Entries that take too long are halved as well, but never left out. [LogView.Strict] leaves
// out nothing.
//
// InTx panics if name is empty or show is nil.
func InTx[Tx any, R TxStore[K, S, ID, T], K comparable, S any, ID comparable, T any](
	name string,
	show func(env R, ctx context.Context, tx Tx, key K, rows []backends.At[ID, T]) error,
) LogView[R, K, ID, backends.Log[S, ID, T]] {
	if show == nil {
		panic("projected: InTx: show is nil")
	}
	write := func(env R, key K, rows []backends.At[ID, T], limit time.Duration) func(ctx context.Context, tx any) error {
		return func(ctx context.Context, tx any) error {
			typed, ok := tx.(Tx)
			if !ok {
				return fmt.Errorf("the view %q takes a %v, and the store has a %T", name, reflect.TypeFor[Tx](), tx)
			}
			ctx, cancel := inTime(ctx, limit)
			defer cancel()
			return contained(func() error {
				rows, err := isolated(ctx, rows)
				if err != nil {
					return err
				}
				// The decoder is for these rows, not for those of a pipeline that show calls.
				return show(env, callctx.WithDecoder[backends.At[ID, T]](ctx, nil), typed, key, rows)
			})
		}
	}
	view := entryView(name, func(p entryProjection[R, K, S, ID, T], ctx context.Context, rows []backends.At[ID, T], next backends.Move) ([]error, error) {
		err := p.moveBy(ctx, rows[0].Pos, next, func(next backends.Move) error {
			moved, err := p.env.MoveWith(callctx.WithTx[Tx](ctx), p.key, p.at.Mark, p.at.aged(next), write(p.env, p.key, rows, showTime))
			if err == nil {
				p.at.Mark = moved
			}
			return err
		})
		if !isRefused(err) {
			return nil, err
		}
		if len(rows) > 1 && ctx.Err() == nil && errors.Is(err, context.DeadlineExceeded) {
			err = fmt.Errorf("%w: %w", backends.ErrTooLarge, err) // Fewer rows take less time.
		}
		return slices.Repeat([]error{err}, len(rows)), nil
	})
	view.Restore = func(env R, ctx context.Context, key K, log backends.Log[S, ID, T], ids []ID) (Projection[ID], error) {
		mark, _ := log.Mark(name)
		rows := slices.DeleteFunc(entriesOf(log, ids), func(at backends.At[ID, T]) bool { return at.Pos >= mark.Shown }) // A projection writes these.
		if len(rows) == 0 {
			return nil, nil
		}
		// The mark stays where it is. Its fence keeps the rows from being written twice.
		_, err := env.MoveWith(callctx.WithTx[Tx](ctx), key, mark, backends.Move{Shown: mark.Shown, Age: backends.KeepAge}, write(env, key, rows, showTime))
		return nil, err
	}
	view.Commit = func(env R, ctx context.Context, key K, read, next backends.Log[S, ID, T]) (backends.Log[S, ID, T], error) {
		added, err := next.AddedTo(read)
		if mark, _ := read.Mark(name); err == nil && mark.Shown == read.Len {
			log, err := env.CommitWith(callctx.WithTx[Tx](ctx), key, read, next, name, write(env, key, added, commitShowTime))
			if !isRefused(err) {
				return log, err
			}
		}
		return env.Commit(ctx, key, read, next)
	}
	return view
}

// isolated returns a copy of rows. If a commit fails they are encoded again, so in its transaction
// the copy must share nothing with them.
func isolated[Row any](ctx context.Context, rows []Row) ([]Row, error) {
	rows, complete := isolate.Copy(rows)
	if decode := callctx.DecoderOf[Row](ctx); decode != nil && !complete {
		return decode()
	}
	return rows, nil
}

// inTime returns a context for a function of a view. It leaves half of the time to what comes
// after.
func inTime(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)/2)
	}
	return context.WithTimeout(ctx, limit)
}

// isRefused reports whether a store has refused an operation, whatever the cause says of others.
func isRefused(err error) bool {
	e, ok := errors.AsType[*backends.Error](err)
	return ok && errors.Is(e.Class, backends.ErrRefused)
}
