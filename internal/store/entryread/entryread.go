// Package entryread has the read with which Await and Lookup ask what has become of one input.
package entryread

import (
	"context"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/base/callctx"
)

// Confirmed reads what is stored for key and id, and gives that record to inspect. If inspect has found something to
// report, Confirmed then waits until a failover cannot undo what was read (law DurableAnswers). After an error, the
// caller must discard what inspect has found. A panic is returned as an error.
func Confirmed[R any, E error, K comparable, I any, ID comparable, S, O any](
	write *fold.FoldWrite[R, E, K, I, ID, S, O], env R, ctx context.Context, key K, id ID,
	inspect func(ctx context.Context, record S) (mustConfirm bool),
) (err error) {
	defer failure.Recover(&err)

	inspectCtx, doubts := callctx.WithDoubts(ctx) // inspect may read the store too.
	readCtx := callctx.WithStoredOnly[S](inspectCtx, key)

	var record S
	if write.ReadFor != nil {
		record, err = write.ReadFor(env, readCtx, key, []ID{id})
	} else {
		record, err = write.Read(env, readCtx, key)
	}
	if err != nil {
		return err
	}

	if !inspect(inspectCtx, record) {
		return nil
	}
	return doubts.Take().Confirmations.Wait(ctx)
}
