package kit

import (
	"context"
	"errors"
)

func (p prober) putProbe() probe {
	return probe{name: "put", writes: true, prepare: func(ctx context.Context, key any) (*trial, error) {
		record, err := p.filledRecord(ctx, key, nil, p.inputs.waiting)
		if err != nil {
			return nil, err
		}

		op := p.store.putOp(key, record, p.store.Want(record))
		if len(op.IDs) == 0 {
			return nil, nil // A pipeline never calls put without rows.
		}

		// A put that is meant for RowsChunked may reject many rows in any way, even with a panic. Backlog judges that.
		mustAnswer := len(op.IDs) <= len(fewInputs.waiting)
		call := op.Run
		if !mustAnswer {
			call = func(ctx context.Context) error { return run(ctx, op) }
		}

		return &trial{call: call, check: func(ctx context.Context, err error) *Violation {
			if mustAnswer && errors.As(err, new(*countError)) {
				return broke(PutAnswers, "put returned %s", err)
			}
			if absent := p.observer.notInView(ctx, key, op.rowsWith(noError)); len(absent) > 0 {
				return broke(WriteFails, "put returned no error for the rows %q, which are not in the view", absent)
			}
			return nil
		}}, nil
	}}
}

// projectProbe projects a record whose view has the inputs shown. Without any, the projection creates the view.
func (p prober) projectProbe(shown []int) probe {
	name, culprit := "Project", "Project, or the put that it calls,"
	if p.store.isTable() {
		name, culprit = "Table.Insert", "Table.Insert"
	}

	return probe{name: name, writes: true, backsOff: p.store.isTable(), prepare: func(ctx context.Context, key any) (*trial, error) {
		record, err := p.recordToProject(ctx, key, shown, p.inputs.waiting)
		if err != nil {
			return nil, err
		}
		if p.store.WritesThrough && !p.store.Pending(record) {
			return nil, nil // A pipeline never projects such a record.
		}

		want := p.store.Want(record)
		var claimed []any
		return &trial{
			call: func(ctx context.Context) error {
				pending, err := p.store.Project(Direct, ctx, key, record)
				for _, id := range want {
					if _, isPending := pending[id]; err == nil && !isPending {
						claimed = append(claimed, id)
					}
				}

				if len(pending) > 0 {
					return errLeft
				}
				return err
			},
			check: func(ctx context.Context, _ error) *Violation { return p.checkClaims(ctx, key, culprit, claimed, want) },
		}, nil
	}}
}

// recordToProject is filledRecord for a projection.
func (p prober) recordToProject(ctx context.Context, key any, shown, waiting []int) (record any, err error) {
	if !p.store.OwnMarks {
		return p.filledRecord(ctx, key, shown, waiting)
	}
	if err := p.fill(ctx, key, shown, waiting); err != nil {
		return nil, err
	}

	// A view takes such a log for a sweeper's. Only then does it save its checkpoint after a cancellation, which
	// shows what its put has claimed.
	err = Insist(ctx, func() (err error) { record, err = p.store.ReadWithoutIDs(ctx, key); return err })
	return record, err
}

// checkClaims checks that the view has the entries that a projection has claimed. It has claimed all that are wanted if the
// record is no longer pending.
func (p prober) checkClaims(ctx context.Context, key any, culprit string, claimed, want []any) *Violation {
	s, law := p.observer, WriteFails
	if now, err := s.ReadFor(ctx, key, p.inputs.lookedUp); err == nil && !s.Pending(now) {
		claimed = want
		if s.Checkpointed {
			law = Covered
		}
	}

	if absent := s.notInView(ctx, key, claimed); len(absent) > 0 {
		return broke(law, "%s reported the entries %q as written, which are not in the view: look for an ignored error of a write", culprit, absent)
	}
	return nil
}

// lateProjectionProbe projects a record after a newer one has been projected, and while the newest is pending. A projection
// that compares in a read of its own can take that read's error for an absent view or record.
func (p prober) lateProjectionProbe() probe {
	name := "Project"
	if p.store.Rows != nil {
		name = "clear"
	}

	return probe{name: name, writes: true, prepare: func(ctx context.Context, key any) (*trial, error) {
		older, err := p.recordToProject(ctx, key, nil, p.inputs.shown[:1])
		if err != nil || !p.store.Pending(older) {
			return nil, err
		}

		newest, err := p.filledRecord(ctx, key, p.inputs.shown[1:], p.inputs.waiting)
		if err != nil {
			return nil, err
		}
		view, err := p.observer.View(ctx, key)
		if err != nil {
			return nil, err
		}

		return &trial{
			call: func(ctx context.Context) error {
				if p.store.Rows != nil {
					return p.store.Rows.Clear(ctx, key, older)
				}
				_, err := p.store.Project(Direct, ctx, key, older)
				return err
			},
			check: func(ctx context.Context, _ error) *Violation { return p.checkKept(ctx, key, name, newest, view) },
		}, nil
	}}
}

// checkKept checks that the projection of an older record has not undone the newest record, or the view.
func (p prober) checkKept(ctx context.Context, key any, name string, newest any, view []any) *Violation {
	const cause = "it has ignored the error of a read or a condition"

	s := p.observer
	if lost := s.notInView(ctx, key, view); len(lost) > 0 {
		return broke(ReadFails, "%s of an older record removed %q from the view: %s", name, lost, cause)
	}

	now, err := s.ReadFor(ctx, key, p.inputs.lookedUp)
	if err != nil {
		return nil
	}

	unwritten := s.notInView(ctx, key, s.Want(newest))
	if len(unwritten) > 0 && (!s.Pending(now) || !contains(s.Want(now), unwritten)) {
		return broke(ReadFails, "after %s of an older record, the entries %q are neither in the view nor pending: %s", name, unwritten, cause)
	}
	return nil
}
