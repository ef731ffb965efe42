package envelope

import "errors"

// Auditable is embedded in a goferry.Definition. It gives package audit the views of the definition
// without adding envelopes to the API of package goferry.
type Auditable[Entry any] struct {
	viewOf func(definition any, name string) (View, Decoder[Entry], error)
}

// Decoder decodes the rows of a key.
type Decoder[Entry any] func(key string, rows []Row) ([]Entry, error)

// NewAuditable returns the Auditable for definitions of type D. D is not a parameter of Auditable
// because the compiler cannot import a generic type that embeds an alias which refers back to it.
func NewAuditable[D, Entry any](viewOf func(definition D, name string) (View, Decoder[Entry], error)) Auditable[Entry] {
	return Auditable[Entry]{func(definition any, name string) (View, Decoder[Entry], error) { return viewOf(definition.(D), name) }}
}

func (a Auditable[Entry]) auditable() Auditable[Entry] { return a }

// ViewOf returns the named view of a definition, and the decoder of its rows.
func ViewOf[Entry any](definition interface{ auditable() Auditable[Entry] }, name string) (View, Decoder[Entry], error) {
	viewOf := definition.auditable().viewOf
	if viewOf == nil {
		return View{}, nil, errors.New("decide or evolve is nil: pass both to Define")
	}
	return viewOf(definition, name)
}
