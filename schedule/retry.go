package schedule

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/base/callctx"
)

// Retry runs op until it succeeds, s ends, or ctx ends, and returns what the last run returned.
// Between two runs it sleeps. Inside a ferry's batch function, that keeps the batch's slot from other
// keys, so use [RetryFailures] there.
//
// The error describes the last run, and says nothing about what earlier runs may have written.
//
// Retry asks s after each failure. It does not run op again after an error that is permanent, and
// waits at least as long as an error asks for: see the failure package.
//
// Once ctx has ended there is no further run. If the last run succeeded, its result is returned all
// the same. Otherwise the error is or wraps both that of the last run and that of ctx. If the last
// run returned only the error of ctx, the text of the error also has the failure of the run before
// it. If ctx had ended before the first run, op does not run, and the error is that of ctx.
//
// If the first run succeeds Retry allocates nothing. It does not recover panics.
func Retry[T any](ctx context.Context, s Schedule, op func(context.Context) (T, error)) (T, error) {
	return retry[error](ctx, s, Sleep, op)
}

// RetryFailures is [Retry] for a ferry's batch function. Between two runs it waits with [Pause], so
// that other keys can use the batch's slot. It retries only failures that are or wrap an E, which with
// E = error means all failures. After any other error it returns, without asking the schedule.
func RetryFailures[E error, T any](ctx context.Context, s Schedule, op func(context.Context) (T, error)) (T, error) {
	return retry[E](ctx, s, Pause, op)
}

func retry[E error, T any](ctx context.Context, s Schedule, wait func(context.Context, time.Duration) error, op func(context.Context) (T, error)) (T, error) {
	if err := ended(ctx); err != nil {
		var zero T
		return zero, err
	}
	var (
		run  *Run  // nil before the first failure
		last error // of the run before this one
	)
	for {
		value, err := op(ctx)
		if err == nil {
			return value, nil
		}
		if ctx.Err() != nil {
			return value, cutShort(ctx, err, last)
		}
		if !isFailure[E](err) || failure.IsPermanent(err) {
			return value, err
		}
		if run == nil {
			run = s.Start()
		}
		delay, ok := run.Next(err)
		if !ok {
			return value, err
		}
		observed(ctx, err, delay)
		if refused := wait(ctx, delay); ctx.Err() != nil {
			return value, cutShort(ctx, err, last)
		} else if refused != nil {
			return value, fmt.Errorf("%w (not retried: %w)", err, refused)
		}
		if callProgress, ok := callctx.CallProgressOf(ctx); ok {
			callProgress.Retrying(err)
		}
		last = err
	}
}

// isFailure reports whether err is or wraps an E, or stands for one: see [callctx.UnconfirmedError].
func isFailure[E error](err error) bool {
	_, typed := errors.AsType[E](err)
	_, unconfirmed := errors.AsType[*callctx.UnconfirmedError](err)
	return typed || unconfirmed
}

// Repeat runs op until it fails, s ends, or ctx ends, and returns what the last run returned.
//
// It asks s after each success, with a nil error. If s ends, the error is nil. If ctx ends during a
// delay, the error is that of ctx, and the value is that of the last run. If ctx had ended before
// the first run, op does not run. Repeat does not recover panics.
func Repeat[T any](ctx context.Context, s Schedule, op func(context.Context) (T, error)) (T, error) {
	if err := ended(ctx); err != nil {
		var zero T
		return zero, err
	}
	run := s.Start()
	for {
		value, err := op(ctx)
		if err != nil {
			return value, err
		}
		delay, ok := run.Next(nil)
		if !ok {
			return value, nil
		}
		if err := Sleep(ctx, delay); err != nil {
			return value, err
		}
	}
}

// Sleep blocks for d, and returns nil. If ctx ends first, or had ended before, it returns an error
// that is or wraps both ctx.Err() and the cause of ctx. If d is zero or negative it does not block.
func Sleep(ctx context.Context, d time.Duration) error {
	if d > 0 {
		select {
		case <-time.After(d):
		case <-ctx.Done():
		}
	}
	return ended(ctx) // Even if the time is up as well.
}

// ended returns nil if ctx has not ended, and otherwise an error that is or wraps both ctx.Err()
// and its cause.
func ended(ctx context.Context) error {
	err := ctx.Err()
	if err == nil {
		return nil
	}
	cause := context.Cause(ctx)
	if errors.Is(cause, err) {
		return cause
	}
	return fmt.Errorf("%w: %w", err, cause)
}

// cutShort returns the error of a Retry that stops because ctx has ended. err is that of the last
// run and before that of the one before it. If err only says that ctx has ended, the failure before
// is told too, but not wrapped, because what it says about itself may not be true of the last run.
func cutShort(ctx context.Context, err, before error) error {
	switch {
	case !errors.Is(err, ctx.Err()):
		return fmt.Errorf("%w (not retried: %w)", err, ended(ctx))
	case before != nil:
		return fmt.Errorf("%w (the failure before: %s)", err, fmt.Sprint(before))
	}
	return err
}

// onRetryKey is the key under which a context has the function given to OnRetry.
type onRetryKey struct{}

// OnRetry returns a context in which f is called for every retry, after the run that failed with
// err and before the delay. It is for counting or tracing the retries of one operation, through all the
// packages that retry in it, where [Schedule.Tap] is for one schedule. The goroutine that retries
// calls f. If ctx has such a function already, that is called after f.
func OnRetry(ctx context.Context, f func(err error, delay time.Duration)) context.Context {
	return context.WithValue(ctx, onRetryKey{}, func(err error, delay time.Duration) {
		f(err, delay)
		observed(ctx, err, delay)
	})
}

// observed calls the function given to OnRetry, if ctx has one.
func observed(ctx context.Context, err error, delay time.Duration) {
	if f, ok := ctx.Value(onRetryKey{}).(func(error, time.Duration)); ok {
		f(err, delay)
	}
}
