package outboxtest

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/landed"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

type (
	refsPipeline = outbox.Pipeline[chain, link, Receipt]
	refsRecord   = outbox.Record[chain, Receipt]
)

var (
	errReplyLost = &backends.Error{Class: backends.ErrUnknown}
	errRowsDown  = failure.New("the rows are down") // It is permanent, so that no call waits for them.
)

// refsProcess is one writer of a [refsHistory]. Its faults wrap the functions of its pipeline, because a wrapper of the table
// would lose the table's shortcuts.
type refsProcess struct {
	submitAll, submitInOrder func(context.Context, []link) ([]outbox.Outcome[Receipt], []error)

	history *refsHistory
	healthy refsPipeline

	// lastRead is nil unless the process has read since its last write. If that record was pending, it has the IDs that had no row.
	lastRead atomic.Pointer[[]string]
}

// openProcess returns a process with the settings of outbox.Open.
func (h *refsHistory) openProcess(config outbox.Config) *refsProcess {
	p := &refsProcess{history: h, healthy: h.pipeline(config)}

	opened := Open(h.t, p.disturbed(), h.table, h.keyOf, outbox.Options{SweepEvery: time.Hour})
	p.submitAll, p.submitInOrder = opened.SubmitAll, opened.SubmitInOrder
	return p
}

// processByHand returns a process with lanes of its own.
func (h *refsHistory) processByHand(inTwoWrites bool) *refsProcess {
	p := &refsProcess{history: h, healthy: h.pipeline(outbox.Config{})}

	table := h.table
	if inTwoWrites {
		table = struct{ outbox.Table[Receipt] }{table}
	}

	lanes := ferry.PerKey(ferry.Config{Values: ferry.NoValues}, h.keyOf, p.disturbed().Provide(table).Call)
	h.t.Cleanup(func() { assert.NoError(h.t, lanes.Close(context.Background())) })
	p.submitAll, p.submitInOrder = lanes.SubmitAll, lanes.SubmitInOrder
	return p
}

func (h *refsHistory) keyOf(link) string { return h.key }

func (h *refsHistory) pipeline(config outbox.Config) refsPipeline {
	config.Retry = schedule.Recurs(50)
	write := outbox.NewWithRefs(link.id, link.refs, extend, config)

	if h.start.Digests == nil {
		return write
	}
	return outbox.StartFrom(write, func(context.Context, string) (chain, error) { return h.start, nil })
}

func (p *refsProcess) disturbed() refsPipeline {
	write := p.healthy
	write.Fold.ReadFor = p.readFor
	write.Fold.Write = p.write
	write.Project = p.project
	landed.SetOnProvide(&write.Fold, nil) // This wrapper only injects faults.
	return write
}

func (p *refsProcess) readFor(table outbox.Table[Receipt], ctx context.Context, key string, ids []string) (refsRecord, error) {
	if p.history.strikes(20) {
		return refsRecord{}, errThrottled
	}

	record, err := p.healthy.Fold.ReadFor(table, ctx, key, ids)

	var missing []string
	if err == nil && record.Pending() {
		rows := p.history.findRows(ids)
		missing = slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return rows[id] != Receipt{} })
	}

	p.lastRead.Store(&missing)
	return record, err
}

func (p *refsProcess) write(table outbox.Table[Receipt], ctx context.Context, key string, read, next refsRecord) (refsRecord, error) {
	commit := refsCommit{by: p, from: read.State.Length, to: next.State.Length, cached: true}
	if missing := p.lastRead.Swap(nil); missing != nil {
		commit.cached, commit.missing = false, *missing
	}

	if p.history.strikes(20) {
		return refsRecord{}, errReplyLost // So was the request.
	}

	stored, err := p.healthy.Fold.Write(table, ctx, key, read, next)
	if err != nil {
		return stored, err
	}

	commit.lostReply = p.history.strikes(5)
	p.history.noteCommit(commit)
	if commit.lostReply {
		return refsRecord{}, errReplyLost
	}
	return stored, nil
}

func (p *refsProcess) project(table outbox.Table[Receipt], ctx context.Context, key string, record refsRecord) (projected.Projection[string], error) {
	if p.history.strikes(2) {
		return nil, errRowsDown
	}
	return p.healthy.Project(table, ctx, key, record)
}
