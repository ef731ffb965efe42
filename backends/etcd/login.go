package etcd

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
)

// logins lets the calls whose token a server has rejected share one login. The client would log in once
// for each of them, and every login costs the server a bcrypt.
//
// A call joins the latest login, running or finished, unless that has failed or gave it the rejected token.
// A login outlives the callers that leave, so it succeeds even if all their deadlines are shorter than it.
type logins struct {
	timeout time.Duration
	inUse   atomic.Pointer[login] // The login whose token the client has got last.

	mu     sync.Mutex
	latest *login // guarded by mu; no other is running
}

// login is one request for a token.
type login struct {
	done  chan struct{}
	reply pb.AuthenticateResponse // written before done is closed
	err   error                   // written before done is closed
	ended time.Time               // written before done is closed
}

func (l *login) hasEnded() bool {
	select {
	case <-l.done:
		return true
	default:
		return false
	}
}

type sentWithKey struct{}

// sentWith describes the token of a request at the time when the request was first sent.
type sentWith struct {
	login *login
	isNew bool // The token was younger than tokenSpread.
}

// noteToken returns the context for a request that is about to be sent. Its rejection may arrive after
// another call has replaced the token, and must not cause a further login then.
func (s *logins) noteToken(ctx context.Context) context.Context {
	current := s.inUse.Load()
	if current == nil {
		return ctx
	}
	return context.WithValue(ctx, sentWithKey{}, sentWith{current, time.Since(current.ended) < tokenSpread})
}

// tokenSpread is how long after a login some servers may not know its token yet. A server checks a token once it
// has applied the log entry before the login's, so one that lags a little rejects a valid token.
const tokenSpread = 3 * time.Second

// hasNewToken reports whether the request with this context was first sent with a token that may still be spreading.
// A further login would not help it, because that token would be just as new. The token's present age says nothing,
// because a server that lags also takes long to reject it.
func hasNewToken(ctx context.Context) bool {
	token, _ := ctx.Value(sentWithKey{}).(sentWith)
	return token.isNew
}

// share is the interceptor that answers the client's logins.
func (s *logins) share(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	result, isLogin := reply.(*pb.AuthenticateResponse)
	if !isLogin {
		return invoke(ctx, method, request, reply, conn, opts...)
	}

	token, noted := ctx.Value(sentWithKey{}).(sentWith)
	rejected := token.login
	if !noted {
		rejected = s.inUse.Load()
	}

	l := s.replace(rejected, func(l *login) error {
		detached, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.timeout)
		defer cancel()
		return invoke(detached, method, request, &l.reply, conn, withoutPeer(opts)...)
	})
	select {
	case <-l.done:
	case <-ctx.Done():
		return status.FromContextError(ctx.Err()).Err()
	}
	if l.err != nil {
		return l.err
	}

	result.Header, result.Token = l.reply.Header, l.reply.Token
	s.inUse.Store(l)
	return nil
}

// replace returns a login that is newer than rejected. If there is none, it starts one with send.
func (s *logins) replace(rejected *login, send func(*login) error) *login {
	s.mu.Lock()
	defer s.mu.Unlock()

	if l := s.latest; l != nil && l != rejected {
		failed := l.hasEnded() && l.err != nil
		if !failed {
			return l
		}
	}

	l := &login{done: make(chan struct{})}
	s.latest = l
	go func() {
		defer close(l.done)
		l.err = send(l)
		l.ended = time.Now()
	}()
	return l
}

// wait blocks until the running login has ended, which it does soon after the client is closed.
func (s *logins) wait() {
	s.mu.Lock()
	l := s.latest
	s.mu.Unlock()

	if l != nil {
		<-l.done
	}
}

// withoutPeer removes the option through which gRPC would write to a variable of a caller that has left.
func withoutPeer(opts []grpc.CallOption) []grpc.CallOption {
	return slices.DeleteFunc(slices.Clone(opts), func(opt grpc.CallOption) bool {
		_, isPeer := opt.(grpc.PeerCallOption)
		return isPeer
	})
}
