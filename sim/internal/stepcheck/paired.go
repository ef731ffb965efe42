package stepcheck

import (
	"context"

	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/base/landed"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
	"github.com/goferry/goferry/sim/internal/kit"
)

// paired is a record of the user's pipeline, and the node that it must equal. Only the record is stored.
type paired struct {
	record any // With type parameters, each test of a user would compile a second pipeline.
	node   *node
	rowsAt *node // What was committed when the rows were read.
	resent bool  // An earlier write of this record has failed.
}

// recordOf returns the record of p, which is zero if p is.
func (*history[S, I, Row]) recordOf(p paired) outbox.Record[S, Row] {
	record, _ := p.record.(outbox.Record[S, Row])
	return record
}

// pairedPipeline holds the functions of a pipeline on paired records. Its inputs are the numbers of the model's inputs.
type pairedPipeline struct {
	id      func(n int) string
	refs    func(n int) []string // It may be nil.
	read    func(do kit.Do, ctx context.Context, key string) (paired, error)
	guess   func(do kit.Do, key string, batch []int) (paired, bool) // It may be nil.
	step    func(at paired, n int) (paired, answers, bool)
	write   func(do kit.Do, ctx context.Context, key string, read, next paired) (paired, error)
	proof   landed.Proof[kit.Do, string, paired]
	memory  *landed.Memory[int, paired, answers] // It may be nil.
	pending func(paired) bool
	project func(do kit.Do, ctx context.Context, key string, read paired) (projected.Projection[string], error)
}

// provide assembles the pipeline. Inlined, it would instantiate that in the user's package.
//
//go:noinline
func (p pairedPipeline) provide(do kit.Do, retry schedule.Schedule) projected.Provided[error, string, int, string, answers] {
	commit := fold.New[error](p.id, p.read, p.step, p.write, retry)
	landed.SetProof(&commit, p.proof)
	landed.SetMemory(&commit, p.memory)
	commit.Guess = p.guess
	commit.Refs = p.refs

	return projected.New(commit, p.pending, p.project).Provide(do)
}
