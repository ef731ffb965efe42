package stepcheck

import (
	"context"
	"sync"

	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
	"github.com/goferry/goferry/sim/internal/kit"
	"github.com/goferry/goferry/sim/internal/reach"
)

// overtakenTable serves one read, which an earlier attempt of an input overtakes: that attempt's write lands and is
// projected between Get and Find. The read then has the input's row, and a state without it.
//
// This is staged, because the scheduler would need five particular choices in a row to get there.
type overtakenTable[Row any] struct {
	outbox.Table[Row]
	onGet, beforeFind func()
}

func (o overtakenTable[Row]) Get(ctx context.Context, key string) (body []byte, token string, err error) {
	o.onGet()
	return o.Table.Get(ctx, key)
}

func (o overtakenTable[Row]) Find(ctx context.Context, key string, ids []string) (map[string]Row, error) {
	o.beforeFind()
	return o.Table.Find(ctx, key, ids)
}

// overtakes reports whether an earlier attempt of the first input of a batch is to overtake the batch's next read.
func (h *history[S, I, Row]) overtakes(batch []int) bool {
	if len(batch) < 2 || h.hasWindow() {
		return false
	}

	due := h.earlierAttempts[batch[0]]
	h.earlierAttempts[batch[0]] = false
	return due
}

// overtakenBy returns the table for a read that input n overtakes. It keeps read.node at the node of the last Get.
func (h *history[S, I, Row]) overtakenBy(n int, read *paired) outbox.Table[Row] {
	return overtakenTable[Row]{
		Table:      h.table,
		onGet:      func() { read.node = h.committed },
		beforeFind: sync.OnceFunc(func() { h.Call(kit.Direct, schedule.Stop(), h.model.t.Context(), []int{n}) }),
	}
}

// checkOrder checks that the rejections of a batch hold in a state that includes the duplicates before them. Accepted
// inputs need no such check, because their commit fails if the state was not the latest.
func (h *history[S, I, Row]) checkOrder(batch []int, outcomes []projected.Outcome[error, answers]) {
	var later *node
	var foundID string
	for i, outcome := range outcomes {
		if outcome.Result.foundAt != nil {
			later = outcome.Result.foundAt
			foundID = h.model.inputs[batch[i]].id
		}
		if later == nil || outcome.Result.got.rejection == nil || h.broken != nil {
			continue
		}
		if _, included := outcome.Result.decidedAt.rowOf(foundID); included {
			continue // The rejection was kept from the attempt that has stored the duplicate.
		}

		v, violation := h.model.move(later, batch[i])
		switch {
		case violation != nil:
			h.broken = violation
		case v.result.accepts():
			h.fail(oneOrder, "%s was answered as a duplicate, and %s after it got %v. But %v",
				reach.NameOf(batch[0]), reach.NameOf(batch[i]), outcome.Result.got, v)
		}
	}
}
