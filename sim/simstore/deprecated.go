// Package simstore is deprecated. It models the store of a simulation.
//
// Deprecated: Use sim.Kit.Play with a store of the package backends/memory.
package simstore

import "github.com/goferry/goferry/sim/internal/store"

// The store, its contents, its rules and its requests.
type (
	Store   = store.Store
	Cell    = store.Cell
	Record  = store.Record
	ID      = store.ID
	Rules   = store.Rules
	Marker  = store.Marker
	Fence   = store.Fence
	Request = store.Request
	Op      = store.Op
	Answer  = store.Answer
)

// The values of [Marker], [Fence] and [Op].
const (
	Flag      = store.Flag
	Watermark = store.Watermark

	WholeRecord = store.WholeRecord
	VersionOnly = store.VersionOnly
	MarkerOnly  = store.MarkerOnly
	NoFence     = store.NoFence

	Read    = store.Read
	Commit  = store.Commit
	Project = store.Project
	Missing = store.Missing
	Put     = store.Put
	Clear   = store.Clear
	Look    = store.Look
	Ops     = store.Ops
)

// New returns an empty store for these keys.
func New(rules Rules, keys ...string) *Store { return store.New(rules, keys...) }
