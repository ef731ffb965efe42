package postgres_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/proxy"
)

const largeBody = 4 << 20

// tracedWriter writes records through a proxy, and is the tracer of its own pool.
type tracedWriter struct {
	t      *testing.T
	link   *proxy.Proxy
	engine durable.Engine

	beforeEncoding atomic.Pointer[func()] // Runs once, inside pgx's next SendBatch.
	checks         atomic.Int64           // How often the server was asked about a session.
}

func newTracedWriter(t *testing.T) *tracedWriter {
	w := &tracedWriter{t: t, link: assert.Value(proxy.New("unix", server.Socket()))}
	pool := newPool(t, connStringOf(w.link.Addr().String()), func(c *pgxpool.Config) {
		neverPing(c)
		c.MaxConns = 1
		c.ConnConfig.Tracer = w
	})
	t.Cleanup(func() { w.link.Close() })

	w.engine = open(t, pool, newSchema(t)).Kind("test")
	assert.Must(t, w.write(1)) // It prepares the statements.
	return w
}

func (w *tracedWriter) write(size int) error {
	_, err := w.engine.Commit(w.t.Context(), fmt.Sprint(size), 0, durable.StoredRecord{Body: make([]byte, size)})
	return err
}

func (w *tracedWriter) TraceBatchStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceBatchStartData) context.Context {
	hook := w.beforeEncoding.Swap(nil)
	if hook != nil {
		(*hook)()
	}
	return ctx
}

func (w *tracedWriter) TraceQueryStart(ctx context.Context, _ *pgx.Conn, query pgx.TraceQueryStartData) context.Context {
	if strings.Contains(query.SQL, "state_change") {
		w.checks.Add(1)
	}
	return ctx
}

func (*tracedWriter) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData)     {}
func (*tracedWriter) TraceBatchQuery(context.Context, *pgx.Conn, pgx.TraceBatchQueryData) {}
func (*tracedWriter) TraceBatchEnd(context.Context, *pgx.Conn, pgx.TraceBatchEndData)     {}

func TestEncodingALargeWriteIsNoSilence(t *testing.T) {
	t.Parallel()

	w := newTracedWriter(t)
	encoding, finishEncoding := context.WithCancel(t.Context())
	defer finishEncoding()
	w.beforeEncoding.Store(new(func() { <-encoding.Done() }))
	w.checks.Store(0)

	written := make(chan error, 1)
	go func() { written <- w.write(largeBody) }()
	storetest.Until(t, "a third check of the idle session", func() bool { return w.checks.Load() >= 3 })

	finishEncoding()
	assert.NoError(t, <-written)
}

func TestALargeWriteNoticesADeadConnection(t *testing.T) {
	t.Parallel()

	for name, kill := range map[string]func(*tracedWriter){
		"before the call":     func(w *tracedWriter) { w.link.BlackHole() },
		"during the encoding": func(w *tracedWriter) { w.beforeEncoding.Store(new(w.link.BlackHole)) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			w := newTracedWriter(t)
			kill(w)

			err := w.write(largeBody)
			assert.ErrorIs(t, err, backends.ErrUnknown)
			assert.Contains(t, fmt.Sprint(err), "the connection stopped responding")
			assert.NoError(t, w.write(largeBody))
		})
	}
}

func TestOnlyALargeWriteFollowsAPing(t *testing.T) {
	t.Parallel()

	w := newTracedWriter(t)
	for size, wantPing := range map[int]bool{largeBody - 100: false, largeBody: true} {
		var pinged atomic.Bool
		w.link.Judge(func(proxy.From) proxy.Verdict {
			pinged.Store(true)
			return proxy.Pass
		})
		w.beforeEncoding.Store(new(func() { w.link.Judge(nil) }))

		assert.NoError(t, w.write(size))
		assert.Equal(t, pinged.Load(), wantPing)
	}
}
