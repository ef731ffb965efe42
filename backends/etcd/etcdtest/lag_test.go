package etcdtest_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"

	"github.com/goferry/goferry/backends/etcd"
	"github.com/goferry/goferry/backends/etcd/etcdtest"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/internal/assert"
)

// One member learns of a login 800 ms late, while callers keep writing through all members.
func TestLearnersAndLogins_ALaggingMemberCausesNoLogin(t *testing.T) {
	t.Parallel()

	const lag, writers = 800 * time.Millisecond, 8

	ctx := t.Context()
	cluster := start(t, etcdtest.Config{ElectionTimeout: calm.ElectionTimeout})
	user := enableAuth(t, cluster)

	leader := leaderOf(t, cluster)
	follower := (leader + 1) % 3

	only := user
	only.Endpoints = cluster.Endpoints()[leader : leader+1]
	admin := rawClient(t, only)

	// A login at the lagging member would wait for it, and so hide the lag.
	var lagging atomic.Bool
	loginAtLeader := func(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		if _, isLogin := request.(*pb.AuthenticateRequest); isLogin && lagging.Load() {
			conn = admin.ActiveConnection()
		}
		return invoke(ctx, method, request, reply, conn, opts...)
	}

	seen := &traffic{rejection: rpctypes.ErrGRPCInvalidAuthToken}
	user.DialOptions = []grpc.DialOption{seen.option(), grpc.WithChainUnaryInterceptor(loginAtLeader)}
	store := newRows(openWith(t, user, etcd.Config{Timeout: storetest.Patience}))

	// This revokes the token. The follower must have applied everything before the next login, or it would wait instead of rejecting.
	assert.Must(t, assert.Err(admin.UserChangePassword(ctx, user.Username, user.Password)))
	storetest.Until(t, "the follower", func() bool { return cluster.Applied(follower) == cluster.Applied(leader) })

	attach := cluster.Detach(follower)
	lagging.Store(true)
	seen.logins.Store(0)

	// This logs in. A read would wait at the lagging member, which checks the token of a read only after catching up.
	assert.Must(t, assert.Err(store.Commit(ctx, "first", storetest.Record{}, entry)))
	rejectionsBefore, end := seen.rejections.Load(), time.Now().Add(lag)

	errs := make([]error, writers)

	var all sync.WaitGroup
	for writer := range writers {
		all.Go(func() {
			for n := 0; errs[writer] == nil && (n < 3 || time.Now().Before(end)); n++ {
				_, errs[writer] = store.Commit(ctx, fmt.Sprint(writer, "-", n), storetest.Record{}, entry)
			}
		})
	}

	storetest.Until(t, "a rejection by the lagging member", func() bool { return seen.rejections.Load() > rejectionsBefore })
	time.Sleep(time.Until(end))
	attach()
	all.Wait()

	assert.NoError(t, errors.Join(errs...))
	assert.Equal(t, seen.logins.Load(), 1)
}
