package programs_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

var errPerhapsUnpublished = errors.New("the deposits are stored, but perhaps not published")

// depositAndPublish is a short-lived command, which has neither a ferry nor a sweeper.
func depositAndPublish(ctx context.Context, store Store, account string, deposits []Deposit) error {
	const timeout = 30 * time.Second

	pipeline := write
	pipeline.Retry = schedule.Recurs(0) // As the manual advises for a slow view.
	provided := pipeline.Provide(store)

	// A view that hangs uses up this context, so Resume needs another.
	callCtx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	outcomes, err := provided.Call(callCtx, account, deposits)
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
		return provided.Resume(ctx, account)
	})
	if err != nil {
		return fmt.Errorf("%w: %w", errPerhapsUnpublished, err)
	}
	return nil
}

func isCommitted(outcome projected.Outcome[*backends.Error, int]) bool {
	return outcome.Status == projected.Committed
}

// viewOutage is a store whose projections fail until a given time.
type viewOutage struct {
	*memory.Store[string, Account, []Receipt]
	end time.Time
}

func viewIsDown(outage time.Duration) viewOutage {
	return viewOutage{memory.New[string](func(a Account) []Receipt { return a.Receipts }), time.Now().Add(outage)}
}

func (s viewOutage) Project(ctx context.Context, key string, record backends.Record[Account]) error {
	if time.Now().Before(s.end) {
		return &backends.Error{Op: "project", Class: backends.ErrUnknown}
	}
	return s.Store.Project(ctx, key, record)
}

// published returns the IDs in the view of the account "acme".
func (s viewOutage) published(t *testing.T) (ids []string) {
	t.Helper()
	receipts, _, err := s.View(t.Context(), "acme")
	assert.NoError(t, err)

	for _, r := range receipts {
		ids = append(ids, r.ID)
	}
	return ids
}

func TestThreeCommandsPublishThroughAnOutageOfTheView(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		store := viewIsDown(10 * time.Second)

		var commands sync.WaitGroup
		for _, id := range []string{"a", "b", "c"} {
			commands.Go(func() {
				assert.NoError(t, depositAndPublish(t.Context(), store, "acme", []Deposit{{id, 5}}))
				assert.Equal(t, slices.Contains(store.published(t), id), true)
			})
		}
		commands.Wait()
	})
}

func TestTheNextCommandPublishesWhatOneHasLeft(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		store := viewIsDown(time.Hour)

		assert.ErrorIs(t, depositAndPublish(t.Context(), store, "acme", []Deposit{{"a", 5}}), errPerhapsUnpublished)

		time.Sleep(time.Hour)
		assert.Must(t, depositAndPublish(t.Context(), store, "acme", []Deposit{{"b", 5}}))
		assert.EqualSlices(t, store.published(t), []string{"a", "b"})
	})
}
