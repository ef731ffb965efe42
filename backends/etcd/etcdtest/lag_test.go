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

	// A login at the lagging member would wait for it, and so hide the lag. The first login after the revocation begins the lag.
	var revoked, lagging atomic.Bool
	detached := make(chan func(), 1)
	loginAtLeader := func(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		if _, isLogin := request.(*pb.AuthenticateRequest); !isLogin || !revoked.Load() {
			return invoke(ctx, method, request, reply, conn, opts...)
		}

		login := func() error { return invoke(ctx, method, request, reply, admin.ActiveConnection(), opts...) }
		if lagging.Swap(true) {
			return login()
		}

		attach, err := loginAfterCut(ctx, cluster, leader, follower, login)
		detached <- attach
		return err
	}

	seen := &traffic{rejection: rpctypes.ErrGRPCInvalidAuthToken}
	user.DialOptions = []grpc.DialOption{seen.option(), grpc.WithChainUnaryInterceptor(loginAtLeader)}
	store := newRows(openWith(t, user, etcd.Config{Timeout: storetest.Patience}))

	assert.Must(t, assert.Err(admin.UserChangePassword(ctx, user.Username, user.Password))) // This revokes the token.
	revocation := cluster.Committed(leader)
	storetest.Until(t, "the revocation", func() bool { return min(cluster.Applied(0), cluster.Applied(1), cluster.Applied(2)) >= revocation })

	revoked.Store(true)
	seen.logins.Store(0)

	// This logs in. A read would wait at the lagging member, which checks the token of a read only after catching up.
	assert.Must(t, assert.Err(store.Commit(ctx, "first", storetest.Record{}, entry)))
	attach := <-detached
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

// loginAfterCut detaches follower and runs login, so that the login is the first entry of the log that follower lacks. Only
// then does follower reject the new token. If it also lacked an earlier entry, it would wait for that entry instead.
func loginAfterCut(ctx context.Context, cluster *etcdtest.Cluster, leader, follower int, login func() error) (attach func(), err error) {
	for {
		for cluster.Applied(follower) < cluster.Committed(leader) && ctx.Err() == nil {
			time.Sleep(time.Millisecond)
		}

		attach = cluster.Detach(follower)
		err = login()
		if err != nil || cluster.Committed(leader) == cluster.Applied(follower)+1 {
			return attach, err
		}
		attach()
	}
}
