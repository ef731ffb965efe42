package outbox

import (
	"context"
	"errors"
	"reflect"

	"github.com/goferry/goferry/internal/base/landed"
	"github.com/goferry/goferry/projected"
)

// noticeReplacedProject returns what Provide does for a pipeline whose own Project is original. A user's Project may keep
// a second view, so no row may reach the table without it. One write has no projection, and is therefore refused.
func noticeReplacedProject[S, I, Row any](original any) landed.OnProvide[Table[Row]] {
	return func(table Table[Row], provided any) error {
		write := provided.(*Pipeline[S, I, Row])
		if reflect.ValueOf(write.Project).Pointer() == reflect.ValueOf(original).Pointer() {
			return nil
		}
		if can := capabilitiesOf(table); can.swapWithRows != nil {
			return replacedProjectError(can.hasConstraints)
		}

		makeRoomByResuming(write, table)
		return nil
	}
}

// makeRoomByResuming changes write so that a commit does not project a full record by itself. Resume does that instead, after
// the commit has returned, so the user's Project gets the same record and the same retries as anywhere else.
func makeRoomByResuming[S, I, Row any](write *Pipeline[S, I, Row], table Table[Row]) {
	landed.SetOnProvide(&write.Fold, nil)
	commit, resume := write.Fold.Write, write.Provide(table).Resume

	write.Fold.Write = func(table Table[Row], ctx context.Context, key string, read, next Record[S, Row]) (Record[S, Row], error) {
		read.staysFull = true
		stored, err := commit(table, ctx, key, read, next)

		full, isFull := errors.AsType[*fullError](err)
		if !isFull || !full.untried {
			return stored, err
		}

		var resumeErr error
		full = projectFull(ctx, read.outbox.ids(), full.limit, func() (failed projected.Projection[string], _ error) {
			failed, resumeErr = resume(ctx, key)
			return failed, resumeErr
		})
		full.stuck = full.stuck || resumeErr != nil // Resume has used up its own retries.
		return stored, full
	}
}

// replacedProjectError says what to do instead. A table of postgres.OpenTable, which has constraints, cannot be wrapped.
func replacedProjectError(hasConstraints bool) error {
	forAnotherView := "wrap the table too, as docs/pipelines.md#wrapping-an-outboxs-projection explains"
	if hasConstraints {
		forAnotherView = "fill it from the table's rows, as with a trigger"
	}

	return errors.New("the pipeline's Project has been replaced, but this table commits a batch in one write, which does not call " +
		"Project: to observe batches, wrap Call or set an Observer of the lanes instead; to keep another view, " + forAnotherView)
}
