package projected_test

import (
	"context"
	"iter"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/arrange"
	"github.com/goferry/goferry/internal/testenv/reused"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// spyStore has records that are always pending, and notes what it is asked to read.
type spyStore struct {
	project func() error
	reads   []string // each with its key and its IDs
}

func (s *spyStore) readFor(_ context.Context, key string, ids []string) (record, error) {
	s.reads = append(s.reads, strings.Join(append([]string{key}, ids...), " "))
	return record{behind: true}, nil
}

// spiedWrite returns a pipeline whose inputs are their own IDs.
func spiedWrite() projected.ProjectedWrite[*spyStore, *storeError, string, string, string, record, string] {
	read := func(s *spyStore, ctx context.Context, key string) (record, error) { return s.readFor(ctx, key, nil) }
	commit := func(_ *spyStore, _ context.Context, _ string, _, next record) (record, error) { return next, nil }
	project := func(s *spyStore, _ context.Context, _ string, _ record) error { return s.project() }

	f := fold.New[*storeError](ident, read, touch, commit, schedule.Recurs(1)).For((*spyStore).readFor)
	return projected.WholeRecord(f, record.pending, project)
}

func TestWakeKeepsACopyOfItsKey(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		proceed := make(chan struct{})
		store := &spyStore{project: func() error {
			<-proceed
			return nil
		}}
		listNothing := func(*spyStore, context.Context) iter.Seq2[string, error] { return func(func(string, error) bool) {} }
		sweeper := projected.NewSweeper(spiedWrite(), store, listNothing)

		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { _ = sweeper.Run(ctx) })
		arrange.AwaitFirstSweep()

		for range 2 { // The second asks for another visit, after the one that is running.
			var request reused.Request
			sweeper.Wake(request.String("ann"))
			synctest.Wait()
			request.End()
		}
		close(proceed)
		synctest.Wait()

		stop()
		running.Wait()
		assert.EqualSlices(t, store.reads, []string{"ann", "ann"})
	})
}

func TestADetachedProjectionKeepsCopiesOfItsKeyAndIDs(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		failures := make(chan error)
		store := &spyStore{project: func() error { return <-failures }}
		pipeline := spiedWrite().Provide(store)

		var request reused.Request
		key := request.String("ann") // The pipeline does not get the lane's copy.
		lanes := ferry.PerKey(ferry.Config{StallAfter: time.Second, Values: ferry.NoValues}, func(string) string { return "lane" },
			func(ctx context.Context, _ string, inputs []string) ([]outcome, error) {
				return pipeline.Call(ctx, key, inputs)
			})

		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		outcome := assert.Value(lanes.Submit(ctx, request.String("first")))
		assert.Equal(t, outcome.Status, projected.Committed)
		synctest.Wait()
		request.End()

		failures <- refused
		close(failures)
		assert.NoError(t, lanes.Close(t.Context()))
		assert.EqualSlices(t, store.reads, []string{"ann first", "ann first"})
	})
}
