package etcdtest_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/goferry/goferry/backends/etcd"
	"github.com/goferry/goferry/backends/etcd/etcdtest"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/internal/assert"
)

// enableAuth turns authentication on, and returns the client configuration of root.
func enableAuth(t *testing.T, cluster *etcdtest.Cluster) clientv3.Config {
	t.Helper()
	user := clientv3.Config{Endpoints: cluster.Endpoints(), Username: "root", Password: "secret"}
	admin := rawClient(t, clientv3.Config{Endpoints: cluster.Endpoints()})
	_, userErr := admin.UserAdd(t.Context(), user.Username, user.Password)
	_, roleErr := admin.RoleAdd(t.Context(), "root")
	_, grantErr := admin.UserGrantRole(t.Context(), user.Username, "root")
	_, enableErr := admin.AuthEnable(t.Context())
	assert.Must(t, errors.Join(userErr, roleErr, grantErr, enableErr))
	return user
}

// A user who cannot write the format key can still read. One who cannot read it might misread a newer format, and is refused.
func TestRestrictedUsers(t *testing.T) {
	t.Parallel()
	user := enableAuth(t, start(t, etcdtest.Config{Nodes: 1}))
	ctx, admin := t.Context(), rawClient(t, user)
	for prefix, right := range map[string]clientv3.PermissionType{
		"goferry/":      clientv3.PermissionType(clientv3.PermRead),
		"goferry/test/": clientv3.PermissionType(clientv3.PermReadWrite),
	} {
		user.Username, user.DialTimeout = prefix, storetest.Patience
		_, userErr := admin.UserAdd(ctx, prefix, user.Password)
		_, roleErr := admin.RoleAdd(ctx, prefix)
		_, rightErr := admin.RoleGrantPermission(ctx, prefix, prefix, clientv3.GetPrefixRangeEnd(prefix), right)
		_, grantErr := admin.UserGrantRole(ctx, prefix, prefix)
		assert.Must(t, errors.Join(userErr, roleErr, rightErr, grantErr))

		config := etcd.Config{Timeout: storetest.Patience}
		if prefix == "goferry/" {
			assert.NoError(t, assert.Err(newRows(openWith(t, user, config)).Read(ctx, "k")))
			continue
		}

		_, err := etcd.Open(ctx, user, config)
		assert.ErrorIs(t, err, rpctypes.ErrPermissionDenied)
		assert.ErrorContains(t, err, "goferry/format")
	}
}

// The token of a user expires, and a server refuses it. No call fails.
func TestExpiredTokens(t *testing.T) {
	t.Parallel()
	cluster := start(t, etcdtest.Config{TokenTTL: time.Second})
	user := enableAuth(t, cluster)
	admin := rawClient(t, user)
	var refused atomic.Int64
	user.DialOptions = []grpc.DialOption{grpc.WithChainUnaryInterceptor(
		func(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
			err := invoke(ctx, method, request, reply, conn, opts...)
			if errors.Is(rpctypes.Error(err), rpctypes.ErrInvalidAuthToken) {
				refused.Add(1)
			}
			return err
		})}
	store := newRows(openWith(t, user, etcd.Config{Timeout: 10 * time.Second}))
	round := 0
	storetest.Until(t, "a token that has expired", func() bool {
		outlive(t, admin, 3)
		round++
		var all sync.WaitGroup
		for n := range 6 {
			all.Go(func() {
				if _, err := store.Commit(t.Context(), fmt.Sprint(round, "-", n), storetest.Record{}, entry); err != nil {
					t.Errorf("commit: %v", err)
				}
			})
		}
		all.Wait()
		return refused.Load() > 0
	})
	t.Logf("%d refusals in %d rounds", refused.Load(), round)
}

// outlive waits until so many seconds have passed for the servers. It uses a lease for that.
func outlive(t *testing.T, client *clientv3.Client, seconds int64) {
	t.Helper()
	lease, err := client.Grant(t.Context(), seconds)
	assert.Must(t, err)
	storetest.Until(t, "the end of a lease", func() bool {
		left, err := client.TimeToLive(t.Context(), lease.ID)
		return err == nil && left.TTL < 0
	})
}

// The token has expired when 64 callers commit at once.
func TestLearnersAndLogins_CallersShareALogin(t *testing.T) {
	t.Parallel()
	const callers, ttl = 64, 5
	cluster := start(t, etcdtest.Config{Nodes: 1, TokenTTL: ttl * time.Second})
	user := enableAuth(t, cluster)
	admin := rawClient(t, user)
	seen := &traffic{rejection: rpctypes.ErrGRPCInvalidAuthToken}
	user.DialOptions = []grpc.DialOption{seen.option()}
	store := newRows(openWith(t, user, etcd.Config{Timeout: storetest.Patience}))

	for round := 0; seen.rejections.Load() == 0; round++ {
		outlive(t, admin, ttl+2)
		seen.logins.Store(0)
		var all sync.WaitGroup
		for n := range callers {
			all.Go(func() {
				assert.NoError(t, assert.Err(store.Commit(t.Context(), fmt.Sprint(round, "-", n), storetest.Record{}, entry)))
			})
		}
		all.Wait()
	}
	t.Logf("%d rejections", seen.rejections.Load())
	assert.Equal(t, seen.logins.Load(), 1)
}
