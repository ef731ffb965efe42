// Package introspect gives package servicesim the unexported parts of a goferry.Definition.
package introspect

import (
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/service/route"
)

// Definition is the inside of a goferry.Definition of type D, whose entries have the type Entry.
type Definition[D, Entry, S, C, E any] struct {
	Name          string
	Routes        []route.Route
	Views         []string // the names of the checkpoints
	Decide        func(S, C) ([]E, error)
	Evolve        func(S, E) S
	WithDecide    func(func(S, C) ([]E, error)) D
	EncodeCommand func(C) (envelope.Value, error)
	EncodeEvent   func(E) (envelope.Value, error)
	DecodeCommand func(envelope.Value) (C, error)
	DecodeState   func(envelope.JSON) (S, error)
	DecodeEntry   func(key string, row envelope.Row) (Entry, error)
}

// Of returns the [Definition] of a goferry.Definition, or why that is invalid. Package goferry sets it.
var Of func(definition any) (any, error)
