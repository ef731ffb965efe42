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

// maxStaleness is how long a commit is assumed to stay invisible to reads at most.
const maxStaleness = time.Minute

// settle finds out what became of the commit next, which follows from. Its batch was sent copies times, and the last
// copy failed with last. If no commit with its number is visible, settle sends a probe: an empty commit with that
// number. Once the probe is applied, the batch never can be.
//
// settle returns nil if the batch was applied, and [ErrConflict] if another commit has the number. If the probe has
// it, the error is [ErrRefused] if last is a refusal, and otherwise [ErrLost].
//
// That no commit is visible proves nothing, so settle keeps trying until ctx ends or the account loses its access,
// and then returns [ErrUnknown]. The exception is a batch whose only copy was refused, and so was not applied. If its
// probe is refused or denied too, the error is [ErrBlocked] or [ErrDenied].
func (f *Fence) settle(ctx context.Context, from, next State, last *grid.Failure, copies int) error {
	passedGuard := last.Request > 1 // The guard is the first request of the batch.
	oneServerError := copies == 1 && last.Status >= http.StatusInternalServerError

	outcome := resolution{
		Fence:           f,
		from:            from,
		token:           next.Token,
		probeFirst:      passedGuard || oneServerError,
		onlyCopyRefused: last.Kind == grid.Refused && copies == 1,
	}.outcome(ctx)

	switch {
	case errors.Is(outcome, ErrRefused) && last.Kind != grid.Refused:
		return fmt.Errorf("%w: %w", ErrLost, last)
	case errors.Is(outcome, ErrRefused), errors.Is(outcome, ErrUnknown):
		return fmt.Errorf("%w: %w", outcome, last)
	}
	return outcome
}

// resolution is the search for the outcome of one commit.
type resolution struct {
	*Fence
	from  State  // the state that the commit follows
	token string // the token of the commit

	// probeFirst means that the number is probably free, so that reading before the probe would only keep
	// other operations waiting.
	probeFirst bool
	// onlyCopyRefused means that the batch was sent once, and refused. Then it is known not to be applied, even
	// if no probe gets through.
	onlyCopyRefused bool
}

// outcome returns nil if the commit was applied, [ErrRefused] if the probe has its number, and [ErrConflict] if
// another commit has. Any other error means that the holder of the number was not found, or that the fence is damaged.
func (r resolution) outcome(ctx context.Context) error {
	probe := r.from.Next()
	if r.probeFirst {
		_, err := r.send(ctx, probe, r.Guard(r.from, probe))
		if _, failed := errors.AsType[*grid.Failure](err); !failed {
			return cmp.Or(err, ErrRefused)
		}
	}

	holder, err := r.findHolder(ctx, probe)
	switch {
	case err != nil:
		return err
	case holder == r.token:
		return nil
	case holder == probe.Token:
		return ErrRefused
	}
	return ErrConflict
}

// findHolder returns the token of the commit that has the number of probe. It alternates between reading that token
// and sending probe, until one of the two succeeds.
func (r resolution) findHolder(ctx context.Context, probe State) (string, error) {
	if r.Look != nil {
		now, err := r.Look(ctx)
		if errors.Is(err, ErrDoubled) {
			return "", err
		}
		if holder := now.holder(probe.Number); holder != "" {
			return holder, nil
		}
	}

	began := time.Now()
	backoff := grid.Backoff().Start()
	for {
		holder, err := r.holder(ctx, r.from)
		if holder != "" || errors.Is(err, ErrForeign) {
			return holder, err
		}

		_, err = r.send(ctx, probe, r.Guard(r.from, probe))
		failure, failed := errors.AsType[*grid.Failure](err)
		if !failed {
			return probe.Token, err
		}

		// A refusal of the guard, the first request, may mean that a commit has the number and is not visible yet.
		// A refusal whose text did not arrive may be one of the guard.
		mayBeGuard := failure.Request == 1 || failure.Cause == ""
		mayBeTaken := mayBeGuard && time.Since(began) < maxStaleness
		switch {
		case r.onlyCopyRefused && failure.Kind == grid.Refused && !mayBeTaken:
			return "", fmt.Errorf("%w: %w", ErrBlocked, failure)
		case r.onlyCopyRefused && failure.Kind == grid.Denied:
			return "", fmt.Errorf("%w: %w", ErrDenied, failure)
		case failure.Kind == grid.Denied:
			return "", ErrUnknown
		}

		delay, _ := backoff.Next(err)
		if schedule.Sleep(ctx, delay) != nil {
			return "", ErrUnknown
		}
	}
}
