package kit

import "context"

// Table has single requests of an outbox.Table. A pipeline sends them in pairs: Get before Find, and Insert before Swap. So
// the second never has to connect, and its error hides a lie of the first for as long as the server is down.
type Table struct {
	// Get reports whether key has a record.
	Get func(ctx context.Context, key any) (exists bool, err error)
	// Find returns those of ids that have a row. It is nil if a pipeline never calls it.
	Find func(ctx context.Context, key any, ids []any) (found []any, err error)
	// Insert writes the rows of ids.
	Insert func(ctx context.Context, key any, ids []any) []error
}

func (p prober) rowProbes() []probe {
	if p.store.Table.Find == nil {
		return []probe{p.insertProbe()}
	}
	return []probe{p.findProbe(), p.insertProbe()}
}

func (p prober) getProbe() probe {
	return probe{name: "Table.Get", prepare: func(ctx context.Context, key any) (*trial, error) {
		var exists bool
		return &trial{
			call: func(ctx context.Context) (err error) { exists, err = p.store.Table.Get(ctx, key); return err },
			check: func(_ context.Context, err error) *Violation {
				if err == nil && !exists {
					return broke(ReadFails, "Table.Get returned no error, and not the record that the table has")
				}
				return nil
			},
		}, p.fill(ctx, key, p.inputs.shown, nil)
	}}
}

func (p prober) findProbe() probe {
	return probe{name: "Table.Find", prepare: func(ctx context.Context, key any) (*trial, error) {
		if err := p.fill(ctx, key, p.inputs.shown, nil); err != nil {
			return nil, err
		}

		ids := p.store.ids(key, p.inputs.lookedUp)
		var got, want []any
		if err := Insist(ctx, func() (err error) { want, err = p.store.Table.Find(ctx, key, ids); return err }); err != nil {
			return nil, err
		}

		return &trial{
			call: func(ctx context.Context) (err error) { got, err = p.store.Table.Find(ctx, key, ids); return err },
			check: func(_ context.Context, err error) *Violation {
				if err == nil && !same(got, want) {
					return broke(ReadFails, "Table.Find returned the rows %q and no error, but the table has %q", got, want)
				}
				return nil
			},
		}, nil
	}}
}

func (p prober) insertProbe() probe {
	return probe{name: "Table.Insert", writes: true, prepare: func(ctx context.Context, key any) (*trial, error) {
		ids := p.store.ids(key, p.inputs.waiting)
		var claimed []any

		return &trial{
			call: func(ctx context.Context) error {
				errs := p.store.Table.Insert(ctx, key, ids)
				if len(errs) != len(ids) {
					return errLeft // A pipeline takes that for a failure of all rows.
				}

				for i, err := range errs {
					if err == nil {
						claimed = append(claimed, ids[i])
					}
				}
				if len(claimed) < len(ids) {
					return errLeft
				}
				return nil
			},
			check: func(ctx context.Context, _ error) *Violation {
				if absent := p.observer.notInView(ctx, key, claimed); len(absent) > 0 {
					return broke(WriteFails, "Table.Insert reported the entries %q as written, which the table lacks", absent)
				}
				return nil
			},
		}, p.fill(ctx, key, nil, p.inputs.waiting)
	}}
}

// ids returns the identities of the inputs with these numbers.
func (s *Store) ids(key any, ns []int) (ids []any) {
	for _, n := range ns {
		ids = append(ids, s.ID(key, n))
	}
	return ids
}
