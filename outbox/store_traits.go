package outbox

import (
	"context"
	"time"

	"github.com/goferry/goferry/backends"
)

// storeTraits is what holds for a [Store] even behind a wrapper, unlike its shortcuts.
type storeTraits struct {
	lag        func(context.Context) (backends.Lag, error)
	sweepPause time.Duration // Zero unless the engine is hint.Rationed.
}

// storeBacked is a [Store], or a table that embeds one or passes it to [Atomic], and so shares its records and its quota.
type storeBacked interface {
	traits() storeTraits
}

// traitsOf returns the traits of the [Store] behind table, or the zero value.
func traitsOf[Row any](table Table[Row]) storeTraits {
	if backed, ok := table.(storeBacked); ok {
		return backed.traits()
	}
	return storeTraits{}
}

func (s *Store[Row]) traits() storeTraits {
	if s == nil || s.rows == nil { // A table that replaces all five requests need not set the Store that it embeds.
		return storeTraits{}
	}
	return storeTraits{lag: s.rows.Lag, sweepPause: s.sweepPause}
}

func (a *atomicTable[Row]) traits() storeTraits { return traitsOf(a.Table) }
