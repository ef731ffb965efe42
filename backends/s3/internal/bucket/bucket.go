// Package bucket sends the requests of a store, and repeats them after transient errors.
//
// Its errors are refusals of package backends. Only [Bucket.Put] says whether a failed request may have had an effect,
// because the other writes can be repeated at any time without harm.
package bucket

import (
	"context"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/goferry/goferry/schedule"
	"github.com/goferry/goferry/throttle"
)

// Bucket is the objects under a prefix. The names that its methods take and return lack that prefix.
type Bucket struct {
	Client       *sdk.Client
	Name, Prefix string
	// Timeout bounds each attempt of a request, with the reading of its reply.
	Timeout time.Duration
}

func (b *Bucket) key(name string) *string { return aws.String(b.Prefix + name) }

// ownRetries changes the options of one request, so the user's client stays as it is. The SDK's retries would hide
// throttles from the lanes, and lost replies from [Bucket.Put].
func ownRetries(options *sdk.Options) {
	options.Retryer = aws.NopRetryer{}
	options.RetryMaxAttempts = 0
	options.DisableLogOutputChecksumValidationSkipped = true // The objects have checksums of their own.
}

// resends outlast a broken connection, and a limit of one write a second per object. The first is made even if the server
// has asked for a longer pause, or one such reply would fail a query or a chore.
var resends = schedule.Exponential(10 * time.Millisecond).Capped(250 * time.Millisecond).Jittered().
	Within(2 * time.Second).Or(schedule.Durations(10 * time.Millisecond)).While(isTransient)

// send calls request until it succeeds, fails for a lasting cause, or has used up its time. It returns the SDK's error.
func send[T any](ctx context.Context, b *Bucket, request func(context.Context) (T, error)) (T, error) {
	attempt := func(ctx context.Context) (T, error) {
		ctx, cancel := context.WithTimeout(ctx, b.Timeout)
		defer cancel()

		result, err := request(ctx)
		if needsNewSignature(err) { // Only once, so that a token which stays expired fails at once.
			result, err = request(ctx)
		}
		return result, withPause(b.withRegion(err))
	}

	return schedule.Retry(ctx, resends, func(ctx context.Context) (T, error) {
		return throttle.Retry(ctx, isSlowDown, attempt)
	})
}
