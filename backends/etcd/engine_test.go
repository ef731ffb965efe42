package etcd_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/etcd"
	"github.com/goferry/goferry/internal/assert"
)

// answering returns the configuration of a client whose transactions are handled by txn, and not by
// a server. They find no keys.
func answering(txn func(*etcdserverpb.TxnRequest) error) clientv3.Config {
	answer := func(_ context.Context, _ string, request, reply any, _ *grpc.ClientConn, _ grpc.UnaryInvoker, _ ...grpc.CallOption) error {
		switch reply := reply.(type) {
		case *etcdserverpb.StatusResponse:
			reply.Version = "3.7.3"
		case *etcdserverpb.TxnResponse:
			asked := request.(*etcdserverpb.TxnRequest)
			reply.Succeeded = true
			for range asked.Success {
				reply.Responses = append(reply.Responses, nothing)
			}
			if string(asked.Success[0].GetRequestRange().GetKey()) == "goferry/format" {
				reply.Responses[0] = currentFormat
				return nil
			}
			return txn(asked)
		}
		return nil
	}
	return clientv3.Config{
		Endpoints: []string{"127.0.0.1:1"}, Username: "u", Password: "p",
		DialOptions: []grpc.DialOption{grpc.WithChainUnaryInterceptor(answer), etcd.Offline},
	}
}

var currentFormat = &etcdserverpb.ResponseOp{Response: &etcdserverpb.ResponseOp_ResponseRange{
	ResponseRange: &etcdserverpb.RangeResponse{Kvs: []*mvccpb.KeyValue{{Value: []byte(`{"version":1}`)}}},
}}

// With authentication, etcd 3.6 reports its status only to root.
func TestOpenWithoutRoot(t *testing.T) {
	t.Parallel()
	deny := func(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		if _, ok := request.(*etcdserverpb.StatusRequest); ok {
			return rpctypes.ErrGRPCPermissionDenied
		}
		return invoke(ctx, method, request, reply, conn, opts...)
	}
	client := answering(func(*etcdserverpb.TxnRequest) error { return nil })
	client.DialOptions = slices.Insert(client.DialOptions, 0, grpc.WithChainUnaryInterceptor(deny))
	assert.NoError(t, assert.Err(newEngine(t, client).Read(t.Context(), "k")))
}

func newEngine(t *testing.T, client clientv3.Config) durable.Engine {
	t.Helper()
	db, err := etcd.Open(t.Context(), client, etcd.Config{})
	assert.Must(t, err)
	t.Cleanup(func() { db.Close() })
	return db.Kind("test")
}

// A write is sent again only if the server has rejected it: the token or the rights of the user were
// old, or the server is a learner or has no leader.
func TestTries(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name    string
		answers []error
		class   error
		sent    int64
	}{
		{"a token that has expired", []error{rpctypes.ErrGRPCInvalidAuthToken, nil}, nil, 2},
		{"a user that was forgotten", []error{rpctypes.ErrGRPCUserEmpty, nil}, nil, 2},
		{"rights that change twice", []error{rpctypes.ErrGRPCAuthOldRevision, rpctypes.ErrGRPCAuthOldRevision, nil}, nil, 3},
		{"tokens that are never good", []error{rpctypes.ErrGRPCInvalidAuthToken}, backends.ErrRefused, 163},
		{"an old token, and then no reply", []error{rpctypes.ErrGRPCInvalidAuthToken, rpctypes.ErrGRPCTimeout}, backends.ErrUnknown, 2},
		{"a learner", []error{rpctypes.ErrGRPCNotSupportedForLearner, nil}, nil, 2},
		{"a learner of etcd 3.5", []error{status.Error(codes.Unavailable, "etcdserver: rpc not supported for learner"), nil}, nil, 2},
		{"only learners", []error{rpctypes.ErrGRPCNotSupportedForLearner}, backends.ErrRefused, 100},
		{"a learner, and then no reply", []error{rpctypes.ErrGRPCNotSupportedForLearner, rpctypes.ErrGRPCTimeout}, backends.ErrUnknown, 2},
		{"a server without a leader", []error{rpctypes.ErrGRPCNoLeader, nil}, nil, 2},
		{"a leader that changed", []error{rpctypes.ErrGRPCLeaderChanged}, backends.ErrUnknown, 1},
		{"too many requests", []error{rpctypes.ErrGRPCRequestTooManyRequests}, backends.ErrRefused, 1},
		{"no permission", []error{rpctypes.ErrGRPCPermissionDenied}, backends.ErrRefused, 1},
		{"a server that gave up", []error{rpctypes.ErrGRPCTimeout}, backends.ErrUnknown, 1},
		{"a call that gave up", []error{status.Error(codes.DeadlineExceeded, "")}, backends.ErrUnknown, 1},
		{"a deadline that gRPC notices first", []error{status.Error(codes.DeadlineExceeded, "")}, etcd.ErrTimeout, 1},
		{"a connection that broke", []error{status.Error(codes.Unavailable, "EOF")}, backends.ErrUnknown, 1},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var sent atomic.Int64
				engine := newEngine(t, answering(func(*etcdserverpb.TxnRequest) error {
					return tt.answers[min(int(sent.Add(1)), len(tt.answers))-1]
				}))
				time.Sleep(3 * time.Second) // The token is no longer new.
				if err := engine.Delete(t.Context(), "k", 1); !errors.Is(err, tt.class) || sent.Load() != tt.sent {
					t.Errorf("got %v after %d transactions, want %v after %d", err, sent.Load(), tt.class, tt.sent)
				}
			})
		})
	}
}

// A read cannot repeat a write, so it is sent again after every transient error.
func TestReadsAreSentAgain(t *testing.T) {
	t.Parallel()
	for first, want := range map[error]int64{
		rpctypes.ErrGRPCLeaderChanged:            2,
		rpctypes.ErrGRPCTimeout:                  2,
		status.Error(codes.Unavailable, "EOF"):   2,
		status.Error(codes.DeadlineExceeded, ""): 2,
		rpctypes.ErrGRPCPermissionDenied:         1,
		rpctypes.ErrGRPCRequestTooManyRequests:   1,
	} {
		var sent atomic.Int64
		engine := newEngine(t, answering(func(*etcdserverpb.TxnRequest) error {
			if sent.Add(1) == 1 {
				return first
			}
			return nil
		}))
		if _, err := engine.Read(t.Context(), "k"); (err == nil) != (want == 2) || sent.Load() != want {
			t.Errorf("after %v: got %v and %d transactions, want %d", first, err, sent.Load(), want)
		}
	}
}

// The context ends during a call. If the server has refused the write, that is the error. Otherwise
// the outcome is unknown, and the error of the context is the cause.
func TestCallerLeaves(t *testing.T) {
	t.Parallel()
	tests := []struct{ answer, class, cause error }{
		{status.Error(codes.Canceled, ""), backends.ErrUnknown, context.Canceled},
		{rpctypes.ErrGRPCTimeout, backends.ErrUnknown, context.Canceled},
		{rpctypes.ErrGRPCRequestTooManyRequests, backends.ErrRefused, rpctypes.ErrTooManyRequests},
	}
	for _, tt := range tests {
		ctx, leave := context.WithCancel(t.Context())
		store := durable.New[string](newEngine(t, answering(func(*etcdserverpb.TxnRequest) error {
			leave()
			return tt.answer
		})), func(n int) int { return n })
		if err := store.Delete(ctx, "k", backends.Record[int]{Fence: 1}); !errors.Is(err, tt.class) || !errors.Is(err, tt.cause) {
			t.Errorf("got %v, want class %q and cause %v", err, tt.class, tt.cause)
		}
	}
}

// Rows are written in as many transactions as they need. Those of a projection all compare the
// fence, and the last clears the marker, unless a row was too large.
func TestParts(t *testing.T) {
	t.Parallel()
	rows := func(n int) (rows []durable.StoredRow) {
		for i := range n {
			rows = append(rows, durable.StoredRow{ID: fmt.Sprint(i), Body: []byte("{}")})
		}
		return rows
	}
	large := rows(3)
	large[1].Body = make([]byte, 2<<20)
	settle := func(e durable.Engine, rows []durable.StoredRow) error {
		return e.Settle(t.Context(), "k", 7, nil, rows)
	}
	put := func(e durable.Engine, rows []durable.StoredRow) error { return e.Put(t.Context(), "k", rows) }
	tests := []struct {
		name string
		call func(durable.Engine, []durable.StoredRow) error
		rows []durable.StoredRow
		want []string
		err  error
	}{
		{"no row", settle, nil, []string{"0 rows fenced clear"}, nil},
		{"rows that fit", settle, rows(124), []string{"124 rows fenced clear"}, nil},
		{"a row given twice", settle, append(rows(2), rows(2)...), []string{"2 rows fenced clear"}, nil},
		{"more rows than fit", settle, rows(300),
			[]string{"127 asked", "127 asked", "46 asked", "124 rows fenced", "124 rows fenced", "52 rows fenced clear"}, nil},
		{"a row too large", settle, large, []string{"3 asked", "1 rows fenced", "1 rows fenced"}, backends.ErrTooLarge},
		{"put", put, rows(127), []string{"127 rows"}, nil},
		{"put more than fit", put, rows(128), []string{"127 asked", "1 asked", "127 rows", "1 rows"}, nil},
		{"put a row too large", put, large, []string{"3 asked", "1 rows", "1 rows"}, backends.ErrTooLarge},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			var got []string
			engine := newEngine(t, answering(func(request *etcdserverpb.TxnRequest) error {
				got = append(got, described(request))
				return nil
			}))
			if err := tt.call(engine, tt.rows); !errors.Is(err, tt.err) || !slices.Equal(got, tt.want) {
				t.Errorf("got %q, %v, want %q, %v", got, err, tt.want, tt.err)
			}
		})
	}
}

func described(request *etcdserverpb.TxnRequest) string {
	asked, rows, rest := 0, 0, ""
	for _, c := range request.Compare {
		if string(c.Key) == "goferry/test/r/k" && c.GetModRevision() == 7 {
			rest += " fenced"
		}
	}
	for _, op := range request.Success {
		switch {
		case op.GetRequestRange() != nil:
			asked++
		case op.GetRequestTxn() != nil:
			rows++
		case string(op.GetRequestDeleteRange().GetKey()) == "goferry/test/p/k":
			rest += " clear"
		}
	}
	if asked > 0 {
		return fmt.Sprint(asked, " asked", rest)
	}
	return fmt.Sprint(rows, " rows", rest)
}
