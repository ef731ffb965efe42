package arrange_test

import (
	"context"
	"fmt"
	"iter"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/arrange"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// dawdle lets other goroutines overtake this one, as a busy machine does. No virtual time passes.
func dawdle(turns int) {
	for range turns {
		runtime.Gosched()
	}
}

// recorder is a ferry with one key that notes its batches.
type recorder struct {
	*ferry.Ferry[int, int, int]
	batches string
}

// newRecorder returns a recorder that is slower to accept an input the smaller that is.
func newRecorder(t *testing.T, config ferry.Config) *recorder {
	r := new(recorder)
	keyOf := func(input int) int {
		dawdle(1000 / input)
		return 0
	}

	config.Values = ferry.NoValues
	r.Ferry = ferry.PerKey(config, keyOf, func(_ context.Context, _ int, inputs []int) ([]int, error) {
		r.batches += fmt.Sprint(inputs)
		return inputs, nil
	})
	t.Cleanup(func() { assert.NoError(t, r.Close(context.Background())) })
	return r
}

func (r *recorder) callsOf(t *testing.T, inputs ...int) (calls []func()) {
	for _, input := range inputs {
		calls = append(calls, func() { assert.NoError(t, assert.Err(r.Submit(t.Context(), input))) })
	}
	return calls
}

// report is a test that only notes its failures.
type report struct {
	*testing.T
	text string
}

func (r *report) Errorf(format string, args ...any) { r.text += fmt.Sprintf(format, args...) }

func TestOneBatch(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		config    ferry.Config
		want      string
		complains bool
	}{
		"with Linger":    {ferry.Config{Linger: arrange.Linger}, "[1 2 3 4]", false},
		"full batches":   {ferry.Config{Linger: arrange.Linger, MaxBatch: 2}, "[1 2][3 4]", false},
		"without Linger": {ferry.Config{}, "[1][2][3][4]", true},
	}

	for name, test := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			r := newRecorder(t, test.config)
			failures := &report{T: t}

			arrange.OneBatch(failures, r.callsOf(t, 1, 2, 3, 4)...)

			assert.Equal(t, r.batches, test.want)
			assert.Equal(t, failures.text != "", test.complains)
		})
	}
}

func TestLingerKeepsTheInputsOfSubmitAllTogether(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		r := newRecorder(t, ferry.Config{Linger: arrange.Linger})

		r.SubmitAll(t.Context(), []int{1, 2, 3, 4})

		assert.Equal(t, r.batches, "[1 2 3 4]")
	})
}

// slowStore has one pending key. Its scans and reads are easily overtaken.
type slowStore struct{ scans, reads atomic.Int64 }

func (s *slowStore) pendingKeys(context.Context) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		dawdle(1000)
		s.scans.Add(1)
		yield("k", nil)
	}
}

func (s *slowStore) read(context.Context, string) (int, error) {
	dawdle(1000)
	s.reads.Add(1)
	return 0, nil
}

// readOnly returns a pipeline whose records turn out not to be pending, so a visit only reads.
func readOnly() projected.ProjectedWrite[*slowStore, *backends.Error, string, string, string, int, int] {
	step := func(record int, _ string) (int, int, bool) { return record, 0, false }
	write := func(_ *slowStore, _ context.Context, _ string, _, next int) (int, error) { return next, nil }
	pending := func(int) bool { return false }
	project := func(*slowStore, context.Context, string, int) error { return nil }

	commit := fold.New[*backends.Error](strings.Clone, (*slowStore).read, step, write, schedule.Recurs(0))
	return projected.WholeRecord(commit, pending, project)
}

func TestAwaitFirstSweep(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		store := new(slowStore)
		sweeper := projected.NewSweeper(readOnly(), store, (*slowStore).pendingKeys)
		began := time.Now()

		var running sync.WaitGroup
		running.Go(func() { _ = sweeper.Run(t.Context()) }) // It ends only with its context.
		t.Cleanup(running.Wait)
		arrange.AwaitFirstSweep()

		assert.NoError(t, sweeper.Health())
		assert.Equal(t, store.scans.Load(), 1)
		assert.Equal(t, store.reads.Load(), 1)
		assert.Equal(t, time.Since(began), 0)
	})
}
