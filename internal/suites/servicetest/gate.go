package servicetest

import (
	"context"
	"strings"
	"sync/atomic"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
)

// gate is a database on which chosen commits of deliveries wait until it is opened.
type gate struct {
	goferry.DB
	holds     func(namespace, key string) bool
	failFirst atomic.Bool // The first of those commits fails permanently instead.
	holding   atomic.Int32
	opened    chan struct{}
}

func newGate(db goferry.DB, holds func(namespace, key string) bool) *gate {
	return &gate{DB: db, holds: holds, opened: make(chan struct{})}
}

func (g *gate) open() { close(g.opened) }

func (g *gate) isOpen() bool {
	select {
	case <-g.opened:
		return true
	default:
		return false
	}
}

// isHolding reports whether a commit that has waited is yet to return.
func (g *gate) isHolding() bool { return g.holding.Load() > 0 }

func (g *gate) Kind(name string) durable.Kind { return gated{g.DB.Kind(name), g, name} }

type gated struct {
	durable.Kind
	gate *gate
	name string
}

func (e gated) Unwrap() any { return e.Kind }

func (e gated) CommitLog(ctx context.Context, key string, fence backends.Fence, state []byte, added []durable.StoredEntry) (backends.Fence, []backends.Mark, error) {
	delivered := strings.HasPrefix(added[0].ID, "goferry:")
	if !delivered || !e.gate.holds(e.name, key) || e.gate.isOpen() {
		return e.Kind.CommitLog(ctx, key, fence, state, added)
	}
	if e.gate.failFirst.Swap(false) {
		return 0, nil, &backends.Error{Class: backends.ErrRefused, Err: backends.ErrInvalid}
	}

	e.gate.holding.Add(1)
	defer e.gate.holding.Add(-1)
	select {
	case <-e.gate.opened:
		return e.Kind.CommitLog(ctx, key, fence, state, added)
	case <-ctx.Done():
		return 0, nil, &backends.Error{Class: backends.ErrRefused, Err: ctx.Err()}
	}
}
