package etcdtest_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/etcd"
	"github.com/goferry/goferry/backends/etcd/etcdtest"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/internal/assert"
)

// traffic counts the logins of a client, and the replies that are one particular error.
type traffic struct {
	rejection          error
	logins, rejections atomic.Int64
}

func (c *traffic) option() grpc.DialOption {
	return grpc.WithChainUnaryInterceptor(func(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		if _, isLogin := request.(*pb.AuthenticateRequest); isLogin {
			c.logins.Add(1)
		}
		err := invoke(ctx, method, request, reply, conn, opts...)
		if errors.Is(rpctypes.Error(err), rpctypes.Error(c.rejection)) {
			c.rejections.Add(1)
		}
		return err
	})
}

// One of two endpoints is a learner, as while a member is replaced. The client takes them in turn, so
// a lone caller that reads and writes meets the learner with every second request.
func TestLearnersAndLogins_ALearnerAmongTheEndpoints(t *testing.T) {
	t.Parallel()
	cluster := start(t, etcdtest.Config{Nodes: 1, ElectionTimeout: calm.ElectionTimeout})
	client := enableAuth(t, cluster)
	learner, err := cluster.AddLearner(t.Context(), rawClient(t, client))
	assert.Must(t, err)

	seen := &traffic{rejection: rpctypes.ErrGRPCNotSupportedForLearner}
	client.Endpoints, client.DialOptions = cluster.Endpoints(), []grpc.DialOption{seen.option()}
	store := newRows(openWith(t, client, etcd.Config{Timeout: storetest.Patience}))
	storetest.Until(t, "a connection to the learner", func() bool {
		before := seen.rejections.Load()
		assert.Must(t, assert.Err(store.Read(t.Context(), "k")))
		return seen.rejections.Load() > before
	})

	const commits = 12
	writesBefore, rejectionsBefore := cluster.Writes(), seen.rejections.Load()
	for n := range commits {
		record, err := store.Read(t.Context(), fmt.Sprint(n))
		assert.Must(t, err)
		assert.Must(t, assert.Err(store.Commit(t.Context(), fmt.Sprint(n), record, entry)))
	}
	assert.Equal(t, cluster.Writes()-writesBefore, commits)
	assert.Equal(t, seen.rejections.Load()-rejectionsBefore, 2*commits)

	_, err = etcd.Open(t.Context(), clientv3.Config{Endpoints: []string{learner}, Username: client.Username, Password: client.Password}, etcd.Config{Timeout: storetest.Patience})
	if !errors.Is(err, rpctypes.Error(seen.rejection)) || errors.Is(err, backends.ErrUnknown) {
		t.Errorf("only a learner: got %v, want its rejection", err)
	}
}
