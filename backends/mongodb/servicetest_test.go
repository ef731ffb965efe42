package mongodb_test

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"

	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/servicetest"
)

func TestServiceCalls(t *testing.T) {
	t.Parallel()
	servicetest.Run(t, servicetest.Store{Open: func(t *testing.T) goferry.DB { return newDB(t, replicaSet) }})
}

// meteredDialer counts the bytes that a client receives.
type meteredDialer struct {
	net.Conn
	bytes *atomic.Int64
}

func (m meteredDialer) DialContext(ctx context.Context, network, address string) (_ net.Conn, err error) {
	m.Conn, err = new(net.Dialer).DialContext(ctx, network, address)
	return m, err
}

func (m meteredDialer) Read(b []byte) (int, error) {
	n, err := m.Conn.Read(b)
	m.bytes.Add(int64(n))
	return n, err
}

// L101: these calls read the document that has the state.
func TestOnlyReadLogReceivesTheState(t *testing.T) {
	t.Parallel()
	var bytes atomic.Int64
	ctx, state := t.Context(), make([]byte, 1<<20)
	e := newDB(t, replicaSet, options.Client().SetDialer(meteredDialer{bytes: &bytes})).logs
	check(t, e.Register(ctx, "view"))
	fence, _, err := e.CommitLog(ctx, "k", 0, state, []durable.StoredEntry{{ID: "a", Body: []byte("1")}})
	check(t, err)
	_, marks, err := e.CommitLog(ctx, "k", fence, state, []durable.StoredEntry{{Pos: 1, ID: "b", Body: []byte("2")}})
	check(t, err)
	_, errMarks := e.(durable.MarkReader).ReadMarks(ctx, "k")
	_, errEntries := e.Entries(ctx, "k", 0, 2)
	_, errMove := e.MoveMark(ctx, "k", marks[0], backends.Move{Shown: 2})
	received := bytes.Load()
	log, err := e.ReadLog(ctx, "k", nil)
	check(t, errors.Join(errMarks, errEntries, errMove, err))
	if received >= int64(len(state)) || len(log.State) != len(state) {
		t.Errorf("got %d bytes and then a state of %d, want fewer than the state's %d and then all of it", received, len(log.State), len(state))
	}
}
