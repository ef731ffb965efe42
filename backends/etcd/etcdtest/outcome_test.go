package etcdtest_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/etcd"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/proxy"
)

var entry = storetest.Record{Body: storetest.Log{Entries: []storetest.Entry{{ID: "a", N: 1}}}, Behind: true}

// One of three servers does not get any data, and sends none. A call to it times out, and later
// calls go to the others.
func TestBlackHole(t *testing.T) {
	t.Parallel()
	proxies, addresses := through(t, common.Endpoints())
	store := newRows(openWith(t, clientv3.Config{Endpoints: addresses}, etcd.Config{Prefix: newPrefix(), Timeout: time.Second}))
	for range 3 * len(addresses) { // Opens all connections.
		fenceOf(t, store, "k")
	}
	var swallowed atomic.Int64
	proxies[0].Judge(func(proxy.From) proxy.Verdict {
		swallowed.Add(1)
		return proxy.Drop
	})
	storetest.Until(t, "a call into the black hole", func() bool {
		_, err := store.Read(t.Context(), "k")
		if err != nil && !errors.Is(err, backends.ErrUnknown) {
			t.Fatal(err)
		}
		if errors.Is(err, etcd.ErrTimeout) && errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%v looks like the end of the caller's context", err)
		}
		return errors.Is(err, etcd.ErrTimeout) && swallowed.Load() > 0
	})
	fenceOf(t, store, "k")
}

// The client gets an error as if a server had given up on a write, which in fact has happened. The
// store does not send the write again. An etcd client with default settings does, and reports a
// conflict with its own first try.
func TestNoWriteIsSentTwice(t *testing.T) {
	t.Parallel()
	var sent atomic.Int64
	gaveUp := grpc.WithChainUnaryInterceptor(func(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		err := invoke(ctx, method, request, reply, conn, opts...)
		if method == "/etcdserverpb.KV/Txn" && err == nil && sent.Add(1) == 1 {
			return status.Error(codes.DeadlineExceeded, "context deadline exceeded")
		}
		return err
	})
	config := clientv3.Config{Endpoints: common.Endpoints(), DialOptions: []grpc.DialOption{gaveUp}, Logger: zap.NewNop()}

	sent.Store(1) // The transactions of Open succeed.
	store := newRows(openWith(t, config, etcd.Config{Prefix: newPrefix(), Timeout: storetest.Patience}))
	sent.Store(0)
	_, err := store.Commit(t.Context(), "k", storetest.Record{}, entry)
	if !errors.Is(err, backends.ErrUnknown) || sent.Load() != 1 {
		t.Errorf("got %v after %d transactions, want an unknown outcome after 1", err, sent.Load())
	}

	sent.Store(0)
	client, err := clientv3.New(config)
	assert.Must(t, err)
	defer client.Close()
	key := newPrefix() + "plain"
	answer, err := client.Txn(t.Context()).If(clientv3.Compare(clientv3.ModRevision(key), "=", 0)).Then(clientv3.OpPut(key, "")).Commit()
	if err != nil || answer.Succeeded || sent.Load() != 2 {
		t.Errorf("a client as it comes: got %v, %v after %d transactions, want its own write refused after 2", answer, err, sent.Load())
	}
}
