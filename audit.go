package goferry

import (
	"fmt"

	"github.com/goferry/goferry/internal/envelope"
)

// auditable is a [Definition] with any type arguments.
type auditable interface {
	viewOf(name string) (view envelope.View, decode any, err error)
}

func init() {
	envelope.ViewOf = func(definition any, name string) (envelope.View, any, error) {
		return definition.(auditable).viewOf(name)
	}
}

func (d Definition[S, C, E]) viewOf(name string) (envelope.View, any, error) {
	m, err := newModel(d)
	if err != nil {
		return envelope.View{}, nil, err
	}
	for _, view := range d.Views {
		if view.name == name {
			return view.build(m.events), m.events.entries, nil
		}
	}
	return envelope.View{}, nil, fmt.Errorf("the definition %q has no view %q", d.name, name)
}
