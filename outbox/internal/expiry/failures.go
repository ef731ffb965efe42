package expiry

import (
	"context"
	"errors"
	"fmt"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/store/enginecall"
)

const (
	// maxReported is the number of keys whose errors a run returns. It only counts the others.
	maxReported = 10
	// maxFailures is the streak at which the store counts as down. Each failure may have taken a whole timeout.
	maxFailures = 5
)

// streak counts the requests that have failed since the last one that succeeded.
type streak int

func (s streak) down() bool { return s >= maxFailures }

// goesOn reports whether the run may make another request.
func (r *run) goesOn(ctx context.Context) bool {
	r.end(backends.Ended(ctx, op, nil))
	return r.ended == nil
}

// end ends the run, unless err is nil or the run has ended already.
func (r *run) end(err error) {
	if r.ended == nil {
		r.ended = err
	}
}

// fail notes the error of a request, and ends the run if the store is down.
func (r *run) fail(ctx context.Context, failures *streak, err error) {
	answered := failure.IsConflict(err) || errors.Is(err, backends.ErrUndecodable)
	if !answered {
		*failures++
	}

	if failures.down() || ctx.Err() != nil {
		r.end(err)
		return
	}
	r.giveUp(err)
}

// noteRead notes the result of a read of the rows of key, and reports whether it has succeeded.
func (r *run) noteRead(ctx context.Context, key string, err error) bool {
	if err != nil {
		r.fail(ctx, &r.rowReads, enginecall.Error(ctx, op, key, err))
		return false
	}

	r.rowReads = 0
	return true
}

// withRetry makes a read that the whole run depends on. It tries twice, because one connection may have broken.
func withRetry(ctx context.Context, read func() error) error {
	err := read()
	if err != nil && ctx.Err() == nil {
		err = read()
	}
	return enginecall.Error(ctx, op, nil, err)
}

// giveUp notes why a key may keep old rows.
func (r *run) giveUp(err error) {
	if len(r.problems) == maxReported {
		r.unreported++
		return
	}
	r.problems = append(r.problems, err)
}

func (r *run) report() error {
	err := errors.Join(r.problems...)
	if r.unreported > 0 {
		return fmt.Errorf("%w\nand %d more keys", err, r.unreported)
	}
	return err
}
