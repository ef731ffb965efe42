package etcd_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/schedule"
)

const tokenTTL = 5 * time.Minute

// slowLogins is a server on which a login takes a second. It rejects the transactions that are sent
// while expired is set, and the nth rejection arrives after n times rejectionDelay.
type slowLogins struct {
	rejectionDelay     time.Duration
	expired, failing   atomic.Bool
	logins, rejections atomic.Int64
}

// open returns an engine whose token has just expired.
func (s *slowLogins) open(t *testing.T) durable.Engine {
	client := answering(func(*etcdserverpb.TxnRequest) error {
		if !s.expired.Load() {
			return nil
		}
		time.Sleep(time.Duration(s.rejections.Add(1)) * s.rejectionDelay)
		return rpctypes.ErrGRPCInvalidAuthToken
	})
	client.DialOptions = slices.Insert(client.DialOptions, 0, grpc.WithChainUnaryInterceptor(s.login))
	engine := newEngine(t, client)

	s.logins.Store(0)
	s.expire()
	return engine
}

// expire waits for the default lifetime of a token, and rejects it from then on.
func (s *slowLogins) expire() {
	time.Sleep(tokenTTL)
	s.expired.Store(true)
}

func (s *slowLogins) login(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	if _, isLogin := request.(*etcdserverpb.AuthenticateRequest); !isLogin {
		return invoke(ctx, method, request, reply, conn, opts...)
	}

	s.logins.Add(1)
	if err := schedule.Sleep(ctx, time.Second); err != nil {
		return err
	}
	if s.failing.Load() {
		return rpctypes.ErrGRPCAuthFailed
	}
	s.expired.Store(false)
	return nil
}

func readAtOnce(ctx context.Context, engine durable.Engine) []error {
	errs := make([]error, 16)
	var all sync.WaitGroup
	for i := range errs {
		all.Go(func() { _, errs[i] = engine.Read(ctx, "k") })
	}
	all.Wait()
	return errs
}

// Some rejections arrive while the login runs, and some after it.
func TestLearnersAndLogins_LateRejectionsCauseNoLogin(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := &slowLogins{rejectionDelay: 100 * time.Millisecond}
		engine := server.open(t)
		for expiry := range int64(2) {
			server.rejections.Store(0)
			server.expire()
			assert.NoError(t, errors.Join(readAtOnce(t.Context(), engine)...))
			assert.Equal(t, server.logins.Load(), expiry+1)
		}
	})
}

// For some time after each login, the servers that get the requests have not applied it, and reject its token.
func TestLearnersAndLogins_LaggingServersCauseNoLogin(t *testing.T) {
	t.Parallel()
	for _, lag := range []time.Duration{time.Millisecond, 100 * time.Millisecond, 800 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			var logins atomic.Int64
			var loggedIn atomic.Pointer[time.Time]
			login := func(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
				if _, isLogin := request.(*etcdserverpb.AuthenticateRequest); isLogin {
					logins.Add(1)
					loggedIn.Store(new(time.Now()))
				}
				return invoke(ctx, method, request, reply, conn, opts...)
			}

			client := answering(func(*etcdserverpb.TxnRequest) error {
				if age := time.Since(*loggedIn.Load()); age < lag || age >= tokenTTL {
					return rpctypes.ErrGRPCInvalidAuthToken
				}
				return nil
			})
			client.DialOptions = slices.Insert(client.DialOptions, 0, grpc.WithChainUnaryInterceptor(login))
			engine := newEngine(t, client)

			time.Sleep(tokenTTL)
			logins.Store(0)
			assert.NoError(t, errors.Join(readAtOnce(t.Context(), engine)...))
			assert.Equal(t, logins.Load(), 1)
		})
	}
}

// Every caller's deadline is shorter than a login.
func TestLearnersAndLogins_ALoginOutlivesItsCallers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := &slowLogins{}
		engine := server.open(t)
		var errs []error
		for range 4 {
			ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
			errs = readAtOnce(ctx, engine)
			cancel()
		}
		assert.NoError(t, errors.Join(errs...))
		assert.Equal(t, server.logins.Load(), 1)
	})
}

// The callers share a failure, and later ones do not inherit it.
func TestLearnersAndLogins_AFailedLoginIsNotKept(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := &slowLogins{}
		engine := server.open(t)

		server.failing.Store(true)
		for _, err := range readAtOnce(t.Context(), engine) {
			assert.ErrorIs(t, err, rpctypes.ErrAuthFailed)
		}
		assert.Equal(t, server.logins.Load(), 1)

		server.failing.Store(false)
		assert.NoError(t, errors.Join(readAtOnce(t.Context(), engine)...))
		assert.Equal(t, server.logins.Load(), 2)
	})
}

// The first request is rejected once. What counts is how old its token was when it was sent.
func TestLearnersAndLogins_ATokenIsJudgedWhenItIsSent(t *testing.T) {
	t.Parallel()

	for age, wantLogins := range map[time.Duration]int64{3*time.Second - time.Millisecond: 0, 3 * time.Second: 1} {
		synctest.Test(t, func(t *testing.T) {
			server := &slowLogins{}

			client := answering(func(*etcdserverpb.TxnRequest) error {
				if server.rejections.Add(1) > 1 {
					return nil
				}

				time.Sleep(1500 * time.Millisecond)
				return rpctypes.ErrGRPCInvalidAuthToken
			})
			client.DialOptions = slices.Insert(client.DialOptions, 0, grpc.WithChainUnaryInterceptor(server.login))

			engine := newEngine(t, client)
			server.logins.Store(0)

			time.Sleep(age)
			assert.NoError(t, assert.Err(engine.Read(t.Context(), "k")))
			assert.Equal(t, server.logins.Load(), wantLogins)
		})
	}
}

// The token is revoked just after the login. The link is slow, and the calls still end within the default timeout.
func TestLearnersAndLogins_ARevokedNewTokenIsReplaced(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		server := &slowLogins{}

		client := answering(func(*etcdserverpb.TxnRequest) error {
			time.Sleep(100 * time.Millisecond)

			if server.expired.Load() {
				return rpctypes.ErrGRPCInvalidAuthToken
			}
			return nil
		})
		client.DialOptions = slices.Insert(client.DialOptions, 0, grpc.WithChainUnaryInterceptor(server.login))

		engine := newEngine(t, client)
		server.logins.Store(0)
		server.expired.Store(true)

		assert.NoError(t, errors.Join(readAtOnce(t.Context(), engine)...))
		assert.Equal(t, server.logins.Load(), 1)
	})
}
