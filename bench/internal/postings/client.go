package postings

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/jackc/pgx/v5"

	"github.com/goferry/goferry/backends/durable/group"
	"github.com/goferry/goferry/bench/internal/load"
)

// poolSize is the number of connections of all processes together.
const poolSize = 16

// client is what a contender needs to open a process.
type client struct {
	load.Network

	data    string
	conns   int
	tracer  pgx.QueryTracer // May be nil.
	closers []func() error
}

// onClose registers a function that ends part of a process. They run in reverse order.
func (c *client) onClose(f func() error) { c.closers = append(c.closers, f) }

func (c *client) close() (err error) {
	for _, f := range slices.Backward(c.closers) {
		err = errors.Join(err, f())
	}
	return err
}

// grouped returns a process that commits all waiting postings together. commit sets their results.
func (c *client) grouped(workers int, commit func(context.Context, []*row) error) process {
	g := group.New(workers, 256, func(ctx context.Context, batch []*row) []error {
		return slices.Repeat([]error{commit(ctx, batch)}, len(batch))
	})
	c.onClose(func() error { g.Close(); return nil })
	return process{post: func(ctx context.Context, p posting) (result, error) {
		r := &row{posting: p}
		if err := g.Do(ctx, r); err != nil {
			return result{}, err
		}
		return r.result, nil
	}}
}

// statements counts what a pool sends.
type statements struct{ atomic.Int64 }

func (s *statements) TraceQueryStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryStartData) context.Context {
	s.Add(1)
	return ctx
}

func (s *statements) TraceBatchStart(ctx context.Context, _ *pgx.Conn, data pgx.TraceBatchStartData) context.Context {
	s.Add(int64(data.Batch.Len()))
	return ctx
}
func (*statements) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData)     {}
func (*statements) TraceBatchQuery(context.Context, *pgx.Conn, pgx.TraceBatchQueryData) {}
func (*statements) TraceBatchEnd(context.Context, *pgx.Conn, pgx.TraceBatchEndData)     {}
