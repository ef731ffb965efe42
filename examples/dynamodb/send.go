package main

import (
	"context"
	"errors"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"

	"github.com/goferry/goferry/throttle"
)

// send makes a request, and makes it again while DynamoDB throttles it. Each attempt has a timeout, so that a
// connection that hangs leaves the pipeline time for another.
func send[In, Out any](
	ctx context.Context, timeout time.Duration, request func(context.Context, In, ...func(*dynamodb.Options)) (Out, error), in In,
) (Out, error) {
	return throttle.Retry(ctx, isThrottle, func(ctx context.Context) (Out, error) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return request(ctx, in)
	})
}

// isThrottle goes by the error's code, because a throttle has the status 400, like a failed condition.
//
// This table makes no transactions. If you add one, it can also be throttled with a TransactionCanceledException,
// one of whose CancellationReasons then has the code ProvisionedThroughputExceeded or ThrottlingError.
func isThrottle(err error) bool {
	_, overCapacity := errors.AsType[*types.ProvisionedThroughputExceededException](err)
	_, overAccountQuota := errors.AsType[*types.RequestLimitExceeded](err)
	_, throttled := errors.AsType[*types.ThrottlingException](err)
	return overCapacity || overAccountQuota || throttled
}

// leaveThrottlesToRetry switches off the SDK's retries of throttles, which would hide them from the lanes for seconds.
//
// The SDK still resends a request after a lost reply, and that copy can be throttled although the first was applied.
// An outbox allows for that, but do not report a throttle as backends.ErrRefused.
func leaveThrottlesToRetry(options *dynamodb.Options) {
	options.Retryer = exceptThrottles{options.Retryer}
}

type exceptThrottles struct{ aws.Retryer }

func (e exceptThrottles) IsErrorRetryable(err error) bool {
	return !isThrottle(err) && e.Retryer.IsErrorRetryable(err)
}
