package kit

import (
	"context"
	"errors"

	"github.com/goferry/goferry/backends"
)

// reader is one of the user's ways to read a record.
type reader struct {
	// name is the function that fetches the record, and lookUpName the one that looks up inputs. That is "" if none does.
	name, lookUpName string
	read             func(ctx context.Context, key any) (any, error)
}

func (p prober) readProbes() []probe {
	s := p.store
	readFor := func(ctx context.Context, key any) (any, error) { return s.ReadFor(ctx, key, p.inputs.lookedUp) }

	switch {
	case s.isTable() && s.ReadWithoutIDs == nil:
		return []probe{p.readProbe(reader{"Table.Get", "", readFor})}
	case s.isTable():
		both := p.readProbe(reader{"Table.Get", "Table.Find", readFor})
		both.name = "Table.Get, Table.Find"
		return []probe{both}
	case s.ReadWithoutIDs == nil:
		return []probe{p.readProbe(reader{"Read", "Read", s.Read})}
	case s.OwnMarks:
		return []probe{p.readProbe(reader{"ReadFor or Entries", "ReadFor", readFor}), p.readProbe(reader{"Read or Entries", "", s.ReadWithoutIDs})}
	case s.Viewless: // Only a sweeper calls Read.
		return []probe{p.readProbe(reader{"ReadFor", "ReadFor", readFor})}
	}
	return []probe{p.readProbe(reader{"ReadFor", "ReadFor", readFor}), p.readProbe(reader{"Read", "", s.ReadWithoutIDs})}
}

// readProbe compares a read that meets a fault with one that has met none. The key has rows, so that a lookup can miss some.
func (p prober) readProbe(r reader) probe {
	return probe{name: r.name, prepare: func(ctx context.Context, key any) (*trial, error) {
		if err := p.fill(ctx, key, p.inputs.shown, p.inputs.waiting); err != nil {
			return nil, err
		}

		var got, want any
		if err := Insist(ctx, func() (err error) { want, err = r.read(ctx, key); return err }); err != nil {
			return nil, err
		}

		return &trial{
			call:  func(ctx context.Context) (err error) { got, err = r.read(ctx, key); return err },
			check: func(ctx context.Context, err error) *Violation { return p.checkRead(ctx, r, key, got, want, err) },
		}, nil
	}}
}

func (p prober) checkRead(ctx context.Context, r reader, key, got, want any, err error) *Violation {
	s := p.store
	differs := err == nil && (!same(s.Log(got), s.Log(want)) || s.Pending(got) != s.Pending(want))

	switch {
	case s.isTable() && errors.Is(err, backends.ErrUndecodable): // An outbox does not retry that, and may call the input accepted.
		return broke(ReadFails, "Table.Get returned a part of the record and no error, or it or Table.Find took the fault for "+
			"backends.ErrUndecodable: %s", firstLine(err))
	case err != nil:
		return nil
	case differs && s.isTable():
		return broke(ReadFails, "Table.Get returned no error, and not the record that the table has, whose entries are %q", s.Log(want))
	case differs:
		return broke(ReadFails, "%s returned %q (pending: %v) and no error, but the store has %q (pending: %v)",
			r.name, s.Log(got), s.Pending(got), s.Log(want), s.Pending(want))
	case r.lookUpName == "":
		return nil
	}

	for _, n := range p.inputs.lookedUp {
		if v := p.checkLookUp(ctx, r.lookUpName, key, got, want, n); v != nil {
			return v
		}
	}
	return nil
}

// checkLookUp checks that the step makes the same of the n-th input on both records.
func (p prober) checkLookUp(ctx context.Context, name string, key, got, want any, n int) *Violation {
	s, id := p.store, p.store.ID(key, n)
	_, isNew := s.Step(want, key, n)
	next, seemsNew := s.Step(got, key, n)

	switch {
	case isNew && !seemsNew:
		return broke(ReadFails, "%s found the entry %q, which the store lacks, and returned no error, so its input would be dropped", name, id)

	case !isNew && seemsNew:
		// Only a second commit that succeeds is a violation, because the store may have another guard.
		if _, err := s.Write(ctx, key, got, next); err == nil {
			return broke(ReadFails, "%s missed the entry %q and returned no error, so its input was committed a second time", name, id)
		}

	case !isNew && s.isTable():
		if row, stored := s.TableRow(got, key, n), s.TableRow(want, key, n); row != stored {
			return broke(ReadFails, "%s returned the row %s for %q and no error, but the table has %s", name, row, id, stored)
		}
	}
	return nil
}

func (p prober) missingProbe() probe {
	return probe{name: "missing", prepare: func(ctx context.Context, key any) (*trial, error) {
		record, err := p.filledRecord(ctx, key, nil, p.inputs.waiting)
		if err != nil {
			return nil, err
		}

		want := p.store.Want(record)
		var named []any
		return &trial{
			call: func(ctx context.Context) (err error) { named, err = p.store.Rows.Missing(ctx, key, record); return err },
			check: func(ctx context.Context, err error) *Violation {
				if err != nil {
					return nil
				}
				if absent := p.observer.notInView(ctx, key, without(want, named)); len(absent) > 0 {
					return broke(ReadFails, "missing returned %q and no error, but the view lacks %q", named, absent)
				}
				return nil
			},
		}, nil
	}}
}
