// Package settle resubmits a transaction until its verdict is known.
package settle

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/schedule"
)

var (
	errNoVerdict = errors.New("its final status could not be read")
	retries      = schedule.Exponential(500 * time.Millisecond).Capped(10 * time.Second).Jittered().UpTo(time.Minute)
)

// Submit calls submit, which must always send the same transaction, until the verdict is final or a
// minute has passed. sent says whether the transaction may be in the queue before the call, and
// queued whether it may be afterwards.
func Submit(ctx context.Context, sent bool, submit func(context.Context) (sheets.Outcome, error)) (v sheets.Verdict, queued bool, err error) {
	for waits := retries.Start(); ; sent = true {
		out, err := submit(ctx)
		switch {
		case err == nil && out.Result.Verdict.Final():
			return out.Result.Verdict, true, nil
		case err == nil:
			err = cmp.Or(out.Err, errNoVerdict) // Why it waits in the queue.
		case !sent && failure.IsNotWritten(err):
			return v, false, err
		}
		if delay, again := waits.Next(err); !again || schedule.Sleep(ctx, delay) != nil {
			return v, true, WithoutOutcome(err)
		}
	}
}
