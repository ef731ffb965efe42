package outbox

import (
	"context"
	"errors"
	"reflect"

	"github.com/goferry/goferry/internal/base/landed"
	"github.com/goferry/goferry/projected"
)

// projectFunc is the type of the Project of a [Pipeline].
type projectFunc[S, Row any] func(Table[Row], context.Context, string, Record[S, Row]) (projected.Projection[string], error)

// noticeReplacedProject returns what Provide does for a pipeline whose own Project is original. A user's Project may keep
// a second view, so no row may reach the table without it. One write has no projection, and is therefore refused. With two
// writes, the commit is told of the user's Project, because a commit projects a record that is full.
func noticeReplacedProject[S, I, Row any](original projectFunc[S, Row]) landed.OnProvide[Table[Row]] {
	return func(table Table[Row], provided any) error {
		write, _ := provided.(*Pipeline[S, I, Row])
		if reflect.ValueOf(write.Project).Pointer() == reflect.ValueOf(original).Pointer() {
			return nil
		}
		if can := capabilitiesOf(table); can.swapWithRows != nil {
			return replacedProjectError(can.hasConstraints)
		}

		commit, replaced := write.Fold.Write, write.Project
		write.Fold.Write = func(table Table[Row], ctx context.Context, key string, read, next Record[S, Row]) (Record[S, Row], error) {
			read.replacedProject = replaced
			return commit(table, ctx, key, read, next)
		}
		return nil
	}
}

// projectFull projects a record that a commit has read, with the user's Project if there is one.
func (p *pipeline[S, I, Row]) projectFull(
	table Table[Row], ctx context.Context, key string, full *Record[S, Row],
) (projected.Projection[string], error) {
	if full.replacedProject == nil {
		return p.project(table, ctx, key, *full)
	}

	// The user's view must show nothing that a failover can lose, or that the step has changed in place since the read.
	if err := full.confirmations.Wait(ctx); err != nil {
		return nil, err
	}
	stored := *full
	if stored.origin != nil {
		stored = p.rewound(stored)
	}

	return full.replacedProject(table, ctx, key, stored)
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
