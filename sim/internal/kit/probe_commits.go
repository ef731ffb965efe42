package kit

import (
	"context"
	"slices"

	"github.com/goferry/goferry/failure"
)

// commitProbe commits on a key that has the inputs shown. Without any, the commit creates the record.
func (p prober) commitProbe(shown []int) probe {
	return probe{name: p.store.commitName(), writes: true, prepare: func(ctx context.Context, key any) (*trial, error) {
		read, err := p.filledRecord(ctx, key, shown, nil)
		if err != nil {
			return nil, err
		}
		return p.commitTrial(key, read, false), nil
	}}
}

// staleCommitProbe creates a record that exists. A commit that compares in a read of its own can take that read's error for
// an absent record.
func (p prober) staleCommitProbe() probe {
	return probe{name: p.store.commitName(), writes: true, prepare: func(ctx context.Context, key any) (*trial, error) {
		absent, err := p.filledRecord(ctx, key, nil, nil)
		if err != nil {
			return nil, err
		}
		if err := p.fill(ctx, key, p.inputs.shown, nil); err != nil {
			return nil, err
		}
		return p.commitTrial(key, absent, true), nil
	}}
}

// commitTrial commits the fresh inputs on the record that was read.
func (p prober) commitTrial(key, read any, isStale bool) *trial {
	next := read
	for _, n := range p.inputs.fresh {
		next, _ = p.store.Step(next, key, n)
	}

	return &trial{
		call:  func(ctx context.Context) error { _, err := p.store.Write(ctx, key, read, next); return err },
		check: func(ctx context.Context, err error) *Violation { return p.checkCommit(ctx, key, isStale, err) },
	}
}

func (p prober) checkCommit(ctx context.Context, key any, isStale bool, err error) *Violation {
	s, name := p.observer, p.store.commitName()
	now, readErr := s.ReadFor(ctx, key, p.inputs.lookedUp)
	if readErr != nil {
		return nil
	}

	var lacking []any
	for _, n := range p.inputs.fresh {
		if _, isNew := s.Step(now, key, n); isNew && !slices.Contains(s.Log(now), s.ID(key, n)) {
			lacking = append(lacking, s.ID(key, n))
		}
	}
	landed := len(lacking) < len(p.inputs.fresh)

	switch {
	case isStale && landed:
		return broke(ReadFails, "%s was to create a record, and overwrote one that existed: it has ignored the error of a read or a condition", name)
	case err == nil && len(lacking) > 0:
		return broke(CommitFails, "%s returned no error, and the entries %q are not in the log", name, lacking)
	case failure.IsNotWritten(err) && landed:
		return broke(Definite, "the error of %s says that nothing was written (%s), but it was written", name, firstLine(err))
	case s.Pending(now):
		return nil
	}

	if absent := s.notInView(ctx, key, s.Want(now)); len(absent) > 0 {
		return broke(Whole, "%s left a record that is not pending, and the view lacks %q: look for an ignored error too", name, absent)
	}
	return nil
}
