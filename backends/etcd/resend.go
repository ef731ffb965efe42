package etcd

import (
	"context"
	"errors"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/status"

	"github.com/goferry/goferry/schedule"
)

// These are the defaults of the etcd client's own retries.
const (
	maxSends    = 100
	resendPause = 25 * time.Millisecond
)

// tokenRetryTime is how long a request is sent again after its new token was first rejected. The token may have been
// revoked, and then the login must fit into the default Config.Timeout too. On a slow link, maxSends would not ensure that.
const tokenRetryTime = time.Second

// unfitServer has the errors that a server returns before it looks at a request, and that another may not.
var unfitServer = []error{errLearner, rpctypes.ErrNoLeader}

// resend is the interceptor that replaces the client's retries. Those can only be switched off together,
// and one of them repeats a write after the server's deadline, when it may have been applied.
//
// The client picks its connections in turn, so a request that is sent again usually reaches another server.
func resend(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	var tokenDeadline time.Time // Zero until the token is rejected.

	for sent := 1; ; sent++ {
		err := invoke(ctx, method, request, reply, conn, opts...)
		if err == nil || sent == maxSends || !mayResend(ctx, request, err) {
			return err
		}
		if ctx.Err() != nil || conn.GetState() == connectivity.Shutdown {
			return err
		}

		if isInvalidToken(err) {
			if tokenDeadline.IsZero() {
				tokenDeadline = time.Now().Add(tokenRetryTime)
			}
			if !time.Now().Before(tokenDeadline) {
				return err
			}
		}

		// One unfit server costs no pause.
		if sent%2 == 0 && schedule.Sleep(ctx, resendPause) != nil {
			return err
		}
	}
}

// mayResend reports whether another attempt may get past err, and cannot apply a write twice.
func mayResend(ctx context.Context, request any, err error) bool {
	if isOneOf(rpctypes.Error(err), unfitServer) {
		return true
	}
	if isInvalidToken(err) {
		return hasNewToken(ctx)
	}

	switch status.Code(err) {
	case codes.Unavailable, codes.DeadlineExceeded, codes.Canceled:
		return isRepeatable(request)
	default:
		return false
	}
}

func isInvalidToken(err error) bool {
	return errors.Is(rpctypes.Error(err), rpctypes.ErrInvalidAuthToken)
}

// isRepeatable reports whether request changes no keys.
func isRepeatable(request any) bool {
	switch request := request.(type) {
	case *pb.AuthenticateRequest, *pb.StatusRequest, *pb.MemberListRequest:
		return true
	case *pb.TxnRequest:
		mayWrite := func(op *pb.RequestOp) bool { return op.GetRequestRange() == nil }
		return !slices.ContainsFunc(request.Success, mayWrite) && !slices.ContainsFunc(request.Failure, mayWrite)
	default:
		return false
	}
}
