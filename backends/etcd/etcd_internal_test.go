package etcd

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
)

// Offline keeps a test's client from connecting to whatever may listen at its endpoints.
var Offline = grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) { return nil, net.ErrClosed })

// Only errors that a server returns without having applied the write are refusals. The test has all
// errors as clientv3 returns them.
func TestClasses(t *testing.T) {
	t.Parallel()
	tests := []struct {
		err       error
		class     error
		permanent bool
		cause     error
	}{
		{rpctypes.ErrGRPCRequestTooLarge, backends.ErrRefused, true, backends.ErrTooLarge},
		{rpctypes.ErrGRPCTooManyOps, backends.ErrRefused, true, ErrMaxTxnOps},
		{rpctypes.ErrGRPCRequestTooManyRequests, backends.ErrRefused, false, nil},
		{rpctypes.ErrGRPCPermissionDenied, backends.ErrRefused, false, nil},
		{rpctypes.ErrGRPCInvalidAuthToken, backends.ErrRefused, false, nil},
		{rpctypes.ErrGRPCAuthOldRevision, backends.ErrRefused, false, nil},
		{rpctypes.ErrGRPCAuthFailed, backends.ErrRefused, false, nil},
		{rpctypes.ErrGRPCUserEmpty, backends.ErrRefused, false, nil},
		{rpctypes.ErrGRPCNotSupportedForLearner, backends.ErrRefused, false, nil},
		{rpctypes.ErrGRPCNoSpace, backends.ErrUnknown, false, nil},
		{rpctypes.ErrGRPCLeaderChanged, backends.ErrUnknown, false, nil},
		{rpctypes.ErrGRPCNoLeader, backends.ErrUnknown, false, nil},
		{rpctypes.ErrGRPCTimeout, backends.ErrUnknown, false, nil},
		{rpctypes.ErrGRPCTimeoutDueToLeaderFail, backends.ErrUnknown, false, nil},
		{rpctypes.ErrGRPCTimeoutDueToConnectionLost, backends.ErrUnknown, false, nil},
		{rpctypes.ErrGRPCStopped, backends.ErrUnknown, false, nil},
		{rpctypes.ErrGRPCCorrupt, backends.ErrUnknown, false, nil},
		{status.Error(codes.Unavailable, "error reading from server: EOF"), backends.ErrUnknown, false, nil},
		{status.Error(codes.DeadlineExceeded, "context deadline exceeded"), backends.ErrUnknown, false, nil},
		{status.Error(codes.Canceled, "grpc: the client connection is closing"), backends.ErrUnknown, false, nil},
		{status.Error(codes.ResourceExhausted, "anything"), backends.ErrUnknown, false, nil},
		{errors.New("anything"), backends.ErrUnknown, false, nil},
	}
	for _, tt := range tests {
		err := classified(clientv3.ContextError(t.Context(), tt.err))
		if !errors.Is(err, tt.class) || failure.IsPermanent(err) != tt.permanent || tt.cause != nil && !errors.Is(err, tt.cause) {
			t.Errorf("%v: got %v, permanent %v, want class %q, permanent %v and cause %v", tt.err, err, failure.IsPermanent(err), tt.class, tt.permanent, tt.cause)
		}
	}
}

func TestConfig(t *testing.T) {
	t.Parallel()
	endpoints := []string{"127.0.0.1:1"}
	tests := []struct {
		client clientv3.Config
		config Config
		want   string
	}{
		{clientv3.Config{Endpoints: endpoints}, Config{Timeout: -1}, "etcd: open: Config.Timeout is negative: -1ns"},
		{clientv3.Config{Endpoints: endpoints}, Config{MaxTxnOps: 7}, "etcd: open: Config.MaxTxnOps is less than 8: 7"},
		{clientv3.Config{Endpoints: endpoints}, Config{MaxRequestBytes: -1}, "etcd: open: Config.MaxRequestBytes is negative: -1"},
		{clientv3.Config{Endpoints: endpoints, MaxUnaryRetries: 2}, Config{}, "MaxUnaryRetries is 2"},
		{clientv3.Config{Endpoints: endpoints, DialKeepAliveTime: time.Minute}, Config{}, "DialKeepAliveTime is 1m0s"},
		{clientv3.Config{Endpoints: endpoints, DialKeepAliveTime: -1}, Config{}, "DialKeepAliveTime is -1ns"},
		{clientv3.Config{Endpoints: endpoints, DialKeepAliveTimeout: -1}, Config{}, "DialKeepAliveTimeout is negative"},
		{clientv3.Config{}, Config{}, clientv3.ErrNoAvailableEndpoints.Error()},
	}
	for _, tt := range tests {
		db, err := Open(t.Context(), tt.client, tt.config)
		if err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("got %v, want %q", err, tt.want)
		}
		if db != nil {
			t.Errorf("%q: got a DB", tt.want)
		}
	}
}

func TestClientDefaults(t *testing.T) {
	t.Parallel()
	config, err := Config{}.withDefaults()
	assert.Must(t, err)
	got, err := clientDefaults(clientv3.Config{}, config)
	if err != nil || got.MaxUnaryRetries != 1 || got.DialKeepAliveTime != keepAlive || got.DialKeepAliveTimeout != keepAliveTimeout || got.Logger == nil {
		t.Errorf("got %+v, %v", got, err)
	}
	if got.MaxCallSendMsgSize <= config.MaxRequestBytes {
		t.Errorf("the client sends up to %d bytes, want more than %d, so that the server is asked", got.MaxCallSendMsgSize, config.MaxRequestBytes)
	}
	kept := clientv3.Config{MaxUnaryRetries: 1, DialKeepAliveTime: 7 * time.Second, DialKeepAliveTimeout: 3 * time.Second, DialTimeout: time.Minute}
	got, err = clientDefaults(kept, config)
	if err != nil || got.DialKeepAliveTime != kept.DialKeepAliveTime || got.DialKeepAliveTimeout != kept.DialKeepAliveTimeout || got.DialTimeout != kept.DialTimeout {
		t.Errorf("got %+v, %v, want what the user set", got, err)
	}
}

// If no server replies, Open ends, and its error names the endpoints. With a user it asks for a
// token first.
func TestNobodyThere(t *testing.T) {
	t.Parallel()
	endpoints := []string{"127.0.0.1:1", "127.0.0.1:2"}
	for _, client := range []clientv3.Config{{Endpoints: endpoints}, {Endpoints: endpoints, Username: "root", Password: "secret"}} {
		client.DialOptions = []grpc.DialOption{Offline}
		_, err := Open(t.Context(), client, Config{Timeout: 50 * time.Millisecond})
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want the end of the timeout", err)
		}
		for _, endpoint := range endpoints {
			if !strings.Contains(fmt.Sprint(err), endpoint) {
				t.Errorf("got %v, want it to name %s", err, endpoint)
			}
		}
	}
}

// gRPC may report the deadline before the context of Open has ended. The error is the same then.
func TestDeadlineReportedEarly(t *testing.T) {
	t.Parallel()
	expired := func(context.Context, string, any, any, *grpc.ClientConn, grpc.UnaryInvoker, ...grpc.CallOption) error {
		return status.Error(codes.DeadlineExceeded, "")
	}

	for name, client := range map[string]clientv3.Config{"anonymous": {}, "with a user": {Username: "root", Password: "secret"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			client.Endpoints = []string{"127.0.0.1:1"}
			client.DialOptions = []grpc.DialOption{grpc.WithChainUnaryInterceptor(expired), Offline}

			_, err := Open(t.Context(), client, Config{})
			if !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("got %v, want an expired deadline", err)
			}
		})
	}
}

func TestClosed(t *testing.T) {
	t.Parallel()
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{"127.0.0.1:1"}, DialOptions: []grpc.DialOption{Offline}})
	assert.Must(t, err)
	db := &DB{client: client}
	for range 2 {
		if err := db.Close(); err != nil {
			t.Errorf("close: got %v", err)
		}
	}
	if _, err := db.Kind("test").Read(t.Context(), "k"); !errors.Is(err, ErrClosed) || !errors.Is(err, backends.ErrRefused) || !failure.IsPermanent(err) {
		t.Errorf("got %v, want it refused for good, as closed", err)
	}
}

func TestVersions(t *testing.T) {
	t.Parallel()
	tests := []struct {
		version string
		safe    bool
	}{
		{"3.5.4", false}, {"3.4.99", false}, {"", false}, {"new", false},
		{"3.5.5", true}, {"3.6.0-rc.1", true}, {"3.7.3", true}, {"4.0.0", true},
	}
	for _, tt := range tests {
		if got := versionNumber(tt.version) >= minVersion; got != tt.safe {
			t.Errorf("%q: got safe %v, want %v", tt.version, got, tt.safe)
		}
	}
}

// The parts have all operations in their order, and none has more than the servers take.
func TestSplit(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		db := &DB{config: Config{MaxTxnOps: rapid.IntRange(8, 20).Draw(t, "most"), MaxRequestBytes: 1600}}
		others := rapid.IntRange(0, 3).Draw(t, "others")
		var ops []clientv3.Op
		for i, size := range rapid.SliceOf(rapid.IntRange(0, 2000)).Draw(t, "sizes") {
			ops = append(ops, clientv3.OpPut(fmt.Sprint(i), strings.Repeat("x", size)))
		}
		next := 0
		for i, part := range db.split(ops, others) {
			for _, op := range part {
				if string(op.KeyBytes()) != fmt.Sprint(next) {
					t.Fatalf("got operation %s, want %d", op.KeyBytes(), next)
				}
				next++
			}
			if len(part) == 0 && i > 0 || len(part)+others >= db.config.MaxTxnOps || len(part) > 1 && size(nil, part...) > db.config.MaxRequestBytes {
				t.Fatalf("got %d operations of %d bytes", len(part), size(nil, part...))
			}
		}
		if next != len(ops) {
			t.Fatalf("got %d operations of %d", next, len(ops))
		}
	})
}
