package s3

import (
	"context"
	"slices"
	"time"

	"github.com/goferry/goferry/internal/base/callctx"
	"github.com/goferry/goferry/schedule"
)

// The process that has just written a key is the first to read it again, so it would keep winning, and the calls of the
// others would time out. After a commit it therefore leaves each of the key's other recent writers the time for one.
// That decides no answer.

const (
	// rememberedCommits is how many commits a head names the writers of.
	rememberedCommits = 8
	// maxTurn bounds the time that one other writer gets.
	maxTurn = 200 * time.Millisecond
	// contentionLasts is how long after a key's last write its writers count as recent. Otherwise a key that several
	// processes have written during the day would slow down the next one that has it to itself.
	contentionLasts = 3 * time.Second
)

// signCommit adds this process to the writers of d.
func (o objects) signCommit(d *draft) {
	earlier := d.Writers[:min(len(d.Writers), rememberedCommits-1)]
	if time.Since(d.base.writtenAt) > contentionLasts {
		earlier = nil
	}
	d.Writers = append([]string{o.writer}, earlier...)
}

// yieldTurn notes that this process has written h, and how long that took.
func (o objects) yieldTurn(h *head, took time.Duration) {
	others := slices.Compact(slices.Sorted(slices.Values(h.Writers)))
	others = slices.DeleteFunc(others, func(writer string) bool { return writer == o.writer })
	if len(others) == 0 {
		return
	}

	pause := time.Duration(len(others)) * min(2*took, maxTurn)
	o.turns.put(o.names.Head(), time.Now().Add(pause), 0)
}

// awaitTurn delays the read of a fold, and no query. It leaves most of the time until a deadline to the batch.
func (o objects) awaitTurn(ctx context.Context) {
	if callctx.WriterOf(ctx) == nil {
		return
	}

	wait := time.Until(o.turns.get(o.names.Head()))
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)/3)
	}
	if wait > 0 {
		_ = schedule.Sleep(ctx, wait) // The read fails if ctx has ended.
	}
}
