package goferry

import (
	"fmt"

	"github.com/goferry/goferry/internal/envelope"
)

// auditable lets package audit call [Definition.viewOf].
type auditable[E any] = envelope.Auditable[Entry[E]]

func (d Definition[S, C, E]) viewOf(name string) (envelope.View, envelope.Decoder[Entry[E]], error) {
	m, err := newModel(d)
	if err != nil {
		return envelope.View{}, nil, err
	}
	for _, view := range d.Views {
		if view.name == name && view.kind != routed {
			return view.build(m.decode), m.decode.entries, nil
		}
	}
	return envelope.View{}, nil, fmt.Errorf("the definition %q has no view %q", d.name, name)
}
