package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

var errPerhapsUnpublished = errors.New("the bookings are stored, but perhaps not published")

// bookAndPublish is a short-lived command, which has neither a ferry nor a sweeper.
func bookAndPublish(ctx context.Context, s *store, show string, bookings []booking) error {
	const timeout = 30 * time.Second

	pipeline := write
	pipeline.Retry = schedule.Recurs(0) // As the manual advises for a slow view.
	provided := pipeline.Provide(s)

	// A view that hangs uses up this context, so Resume needs another.
	callCtx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	outcomes, err := provided.Call(callCtx, show, bookings)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(outcomes, isCommitted) {
		return nil
	}

	resumeCtx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	// A WholeRecord leaves no single entries pending, so only the error matters.
	backoff := schedule.Exponential(100 * time.Millisecond).Capped(2 * time.Second).Jittered()
	_, err = schedule.Retry(resumeCtx, backoff, func(ctx context.Context) (projected.Projection[string], error) {
		return provided.Resume(ctx, show)
	})
	if err != nil {
		return fmt.Errorf("%w: %w", errPerhapsUnpublished, err)
	}
	return nil
}

func isCommitted(outcome projected.Outcome[*backends.Error, int]) bool {
	return outcome.Status == projected.Committed
}

// viewIsDown fails the requests for views from now on, for the length of an outage.
func viewIsDown(outage time.Duration) func(context.Context, string) error {
	end := time.Now().Add(outage)
	return func(ctx context.Context, request string) error {
		if strings.Contains(request, viewPrefix) && time.Now().Before(end) {
			return errors.New("service unavailable")
		}
		return latency(ctx, request)
	}
}

func TestThreeCommandsPublishThroughAnOutageOfTheView(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		shared := network{newFakeBucket(), viewIsDown(10 * time.Second), pass}

		var commands sync.WaitGroup
		for _, guest := range []string{"ann", "bob", "cy"} {
			commands.Go(func() {
				s := &store{bucket: shared}
				wantEqual(t, bookAndPublish(t.Context(), s, "friday", []booking{{"friday", guest}}), nil)

				published, err := s.readView(t.Context(), "friday")
				wantEqual(t, err, nil)
				wantEqual(t, slices.Contains(published, guest), true)
			})
		}
		commands.Wait()
	})
}

func TestTheNextCommandPublishesWhatOneHasLeft(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &store{bucket: network{newFakeBucket(), viewIsDown(time.Hour), pass}}

		err := bookAndPublish(t.Context(), s, "friday", []booking{{"friday", "ann"}})
		wantEqual(t, errors.Is(err, errPerhapsUnpublished), true)

		time.Sleep(time.Hour)
		must(t, bookAndPublish(t.Context(), s, "friday", []booking{{"friday", "bob"}}))

		published, err := s.readView(t.Context(), "friday")
		must(t, err)
		wantSlice(t, published, []string{"ann", "bob"})
	})
}
