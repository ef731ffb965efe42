package projected

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
)

// saveTime is how long saving a checkpoint may take after the deadline of its projection.
const saveTime = time.Second

// position is how far one projection of a log has come. Its Mark changes only to one that the store has
// returned, from a read or from a successful move, and it fences the next move. So a projection that another
// has overtaken gets a conflict instead of moving the checkpoint back.
type position struct {
	backends.Mark
	left map[int64]error // why entries before Shown are not in the view, by their places: those of the call at least

	length   int64     // of the log as the projection got it
	began    time.Time // when it did
	inputs   int       // how many entries belong to the call that is waiting, 0 for a visit
	backlog  bool      // The view lacked entries before the commit of that call.
	unsaved  bool      // The last move failed, so there is no point in recording a stall.
	move     func(context.Context, backends.Mark, backends.Move) (backends.Mark, error)
	noStalls *atomic.Bool // The store ignores Move.Stall, and would take such a move for progress.
}

// aged returns next with its Age. Only entries beyond the log as it was read are known to be young.
func (p *position) aged(next backends.Move) backends.Move {
	next.Age = backends.KeepAge
	if next.Shown >= p.length {
		next.Age = time.Since(p.began)
	}
	return next
}

// save advances the checkpoint, even if the view has used up the deadline: otherwise a slow view
// would get the same entries forever. A visit does so after cancellation too, or a clean shutdown
// would repeat what was delivered. The fence makes the second attempt safe.
func (p *position) save(ctx context.Context, next backends.Move) error {
	moved, err := p.move(ctx, p.Mark, p.aged(next))
	if err != nil && (expired(ctx) || p.inputs == 0 && ctx.Err() != nil) {
		extra, cancel := context.WithTimeout(context.WithoutCancel(ctx), saveTime)
		defer cancel()
		moved, err = p.move(extra, p.Mark, p.aged(next))
	}
	if p.unsaved = err != nil; err == nil {
		p.Mark = moved
	}
	return err
}

// expired reports whether the deadline of ctx has passed.
func expired(ctx context.Context) bool {
	deadline, ok := ctx.Deadline()
	return ok && !time.Now().Before(deadline)
}

// attempt runs deliver, whose results are those of a [showLog], and records its failure as the
// stall of the checkpoint.
func (p *position) attempt(ctx context.Context, deliver func() (cause, err error)) (cause, err error) {
	from := p.Shown
	err = recovered(func() (err error) {
		cause, err = deliver()
		return err
	})
	failed := cmp.Or(err, cause)
	if failed == nil || p.unsaved || failure.IsConflict(err) || errors.Is(failed, ErrBehind) || errors.Is(ctx.Err(), context.Canceled) {
		return cause, err
	}
	p.stall(ctx, cmp.Or(causeText(failed), "an error without a message"))
	sweepingOf(ctx).blocked.note(p.Mark)
	if err == nil && p.Shown > from && expired(ctx) { // A view that is merely slow does not back off.
		cause = fmt.Errorf("%w: %w", ErrBehind, cause)
	}
	return cause, err
}

// stall stores why the view has stopped. Calls do so only for a repeated failure, and only once, so
// that an outage does not add a write to each of them. If the write fails, the next attempt
// repeats it.
func (p *position) stall(ctx context.Context, why string) {
	if why == p.Stall || p.inputs > 0 && (!p.backlog || p.Stall != "") || p.noStalls.Load() {
		return
	}
	if err := p.save(ctx, backends.Move{Shown: p.Shown, Stall: why}); err == nil && p.Stall == "" {
		p.noStalls.Store(true)
	}
}
