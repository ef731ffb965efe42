package goferry

import "github.com/goferry/goferry/internal/service/introspect"

type anyDefinition interface{ inside() (any, error) }

func init() {
	introspect.Of = func(definition any) (any, error) { return definition.(anyDefinition).inside() }
}

func (d Definition[S, C, E]) inside() (any, error) {
	m, err := newModel(d)
	if err != nil {
		return nil, err
	}
	return introspect.Definition[Definition[S, C, E], Entry[E], S, C, E]{
		Name: d.name, Routes: m.routes(), Decide: d.decide, Evolve: d.evolve, EncodeCommand: m.commands.encode, EncodeEvent: m.events.encode,
		DecodeCommand: m.commands.decode, DecodeState: m.decodeState, DecodeEntry: m.decode.entry,
		WithDecide: func(decide func(S, C) ([]E, error)) Definition[S, C, E] {
			changed := d
			changed.decide = decide
			return changed
		},
	}, nil
}
