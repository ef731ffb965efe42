package fence

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/goferry/goferry/backends/sheets/internal/grid"
	"github.com/goferry/goferry/schedule"
)

// staleness is how long a commit may stay invisible to reads.
const staleness = time.Minute

// Resolve finds out what became of the commit after from that was made with token: nil if it was
// applied, [ErrConflict] if another commit has its number, and [ErrRefused] if the probe has. That is
// an empty commit, which Resolve sends if none is visible: once it is applied, the other never can be.
//
// It tries until ctx ends, because that a commit is not visible proves nothing. Then it returns
// [ErrUnknown], as it does if the account has lost its access.
func (f *Fence) Resolve(ctx context.Context, from State, token string) error {
	return resolution{Fence: f, from: from, token: token}.run(ctx)
}

// settle resolves the commit next, which was sent so many times, and whose last copy failed with last.
func (f *Fence) settle(ctx context.Context, from, next State, last *grid.Failure, copies int) error {
	outcome := resolution{
		Fence: f, from: from, token: next.Token,
		probeFirst: last.Request > 1 || copies == 1 && last.Status >= http.StatusInternalServerError,
		refused:    last.Kind == grid.Refused && copies == 1,
	}.run(ctx)

	switch {
	case errors.Is(outcome, ErrRefused) && last.Kind != grid.Refused:
		return fmt.Errorf("%w: %w", ErrLost, last)
	case errors.Is(outcome, ErrRefused), errors.Is(outcome, ErrUnknown):
		return fmt.Errorf("%w: %w", outcome, last)
	}
	return outcome
}

// resolution is one run of [Fence.Resolve].
type resolution struct {
	*Fence
	from  State
	token string
	// probeFirst says that the number is probably free, so that reading before the probe would only keep
	// other operations waiting.
	probeFirst bool
	// refused says that the only copy of the batch was refused. Then it is known not to be applied, even
	// if no probe gets through.
	refused bool
}

func (r resolution) run(ctx context.Context) error {
	probe := r.from.Next()
	if r.probeFirst {
		_, err := r.send(ctx, probe, r.Guard(r.from, probe))
		if _, failed := errors.AsType[*grid.Failure](err); !failed {
			return cmp.Or(err, ErrRefused)
		}
	}

	held, err := r.findHolder(ctx, probe)
	switch {
	case err != nil:
		return err
	case held == r.token:
		return nil
	case held == probe.Token:
		return ErrRefused
	}
	return ErrConflict
}

// findHolder returns the token of the commit that has the number. While none is visible it sends probe.
func (r resolution) findHolder(ctx context.Context, probe State) (string, error) {
	if r.Look != nil {
		now, err := r.Look(ctx)
		if errors.Is(err, ErrDoubled) {
			return "", err
		}
		if held := now.holder(probe.Number); held != "" {
			return held, nil
		}
	}

	began := time.Now()
	for waits := grid.Backoff().Start(); ; {
		held, err := r.holder(ctx, r.from)
		if held != "" || errors.Is(err, ErrForeign) {
			return held, err
		}

		_, err = r.send(ctx, probe, r.Guard(r.from, probe))
		failure, failed := errors.AsType[*grid.Failure](err)
		if !failed {
			return probe.Token, err
		}

		// A refusal of the first request may mean that a commit has the number, and is not visible yet.
		mayBeTaken := failure.Request == 1 && time.Since(began) < staleness
		switch {
		case r.refused && failure.Kind == grid.Refused && !mayBeTaken:
			return "", fmt.Errorf("%w: %w", ErrBlocked, failure)
		case r.refused && failure.Kind == grid.Denied:
			return "", fmt.Errorf("%w: %w", ErrDenied, failure)
		case failure.Kind == grid.Denied:
			return "", ErrUnknown
		}

		if delay, _ := waits.Next(err); schedule.Sleep(ctx, delay) != nil {
			return "", ErrUnknown
		}
	}
}
