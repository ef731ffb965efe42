package etcdtest_test

import (
	"context"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/etcd"
	"github.com/goferry/goferry/backends/etcd/etcdtest"
	"github.com/goferry/goferry/internal/assert"
)

// interruptedOnce returns a client that calls do after the first page of a listing.
func interruptedOnce(endpoints []string, do func()) clientv3.Config {
	var once sync.Once
	intercept := func(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		err := invoke(ctx, method, request, reply, conn, opts...)
		if answer, ok := reply.(*pb.TxnResponse); ok && len(answer.Responses) > 0 && answer.Responses[len(answer.Responses)-1].GetResponseRange().GetMore() {
			once.Do(do)
		}
		return err
	}
	return clientv3.Config{Endpoints: endpoints, DialOptions: []grpc.DialOption{grpc.WithChainUnaryInterceptor(intercept)}}
}

// The pages are in the order of the IDs, so each change between them affects one row that was read and one that was not.
func TestRowsHaveNoGapsBesideWriters(t *testing.T) {
	t.Parallel()
	endpoints := start(t, etcdtest.Config{Nodes: 1}).Endpoints() // A compaction would disturb other tests.
	admin := rawClient(t, clientv3.Config{Endpoints: endpoints})
	ctx := t.Context()

	write := func(writer durable.Engine) {
		assert.NoError(t, writer.Put(ctx, "k", []durable.StoredRow{{ID: "a", Body: []byte{}}, {ID: "z", Body: []byte{}}}))
	}
	changes := map[string]func(writer durable.Engine){
		"a write": write,
		"a removal": func(writer durable.Engine) {
			assert.NoError(t, writer.RemoveRows(ctx, "k", assert.Value(writer.Read(ctx, "k")).Fence, []string{"m0", "m99"}))
		},
		"a write and a compaction": func(writer durable.Engine) {
			write(writer)
			revision := assert.Value(admin.Get(ctx, "any")).Header.Revision
			assert.NoError(t, assert.Err(admin.Compact(ctx, revision)))
		},
	}
	for name, change := range changes {
		t.Run(name, func(t *testing.T) {
			prefix := newPrefix()
			writer := openAs(t, prefix, endpoints...).Kind("test")
			addOldRows(t, writer, "k", "m", 600)
			before := assert.Value(writer.Rows(ctx, "k"))

			client := interruptedOnce(endpoints, func() { change(writer) })
			reader := openWith(t, client, etcd.Config{Prefix: prefix, Timeout: 10 * time.Second}).Kind("test")
			assert.DeepEqual(t, assert.Value(reader.Rows(ctx, "k")), before)
		})
	}
}
