package durable_test

import (
	"context"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/schedule"
)

// queuedLog is the head of one log, with slow commits and a queue of turns.
type queuedLog struct {
	durable.LogEngine
	turn chan struct{}

	mu               sync.Mutex
	length           int64 // guarded by mu
	turns, conflicts int   // guarded by mu
}

func (q *queuedLog) ReadLog(context.Context, string, []string) (durable.StoredLog, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return durable.StoredLog{Fence: backends.Fence(q.length), Len: q.length, State: []byte("0"), Contended: len(q.turn) > 0}, nil
}

func (q *queuedLog) CommitLog(_ context.Context, _ string, fence backends.Fence, _ []byte, _ []durable.StoredEntry) (backends.Fence, []backends.Mark, error) {
	time.Sleep(10 * time.Millisecond)
	q.mu.Lock()
	defer q.mu.Unlock()
	if int64(fence) != q.length {
		q.conflicts++
		return 0, nil, &backends.Error{Class: backends.ErrConflict}
	}
	q.length++
	return fence + 1, nil, nil
}

func (q *queuedLog) TakeTurn(context.Context, string, time.Duration, time.Duration) func() {
	q.turn <- struct{}{}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.turns++
	return func() { <-q.turn }
}

// Without turns, the writer that wins first would win every time, and the others run out of retries.
func TestWritersTakeTurns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		type store = *durable.LogStore[string, int, string, int]
		engine := &queuedLog{turn: make(chan struct{}, 1)}
		logs := durable.NewLogOf[store](engine)
		step := backends.LogStep(strconv.Itoa, func(_, n int, _ int64) (int, int, int, bool) { return 0, n, n, true }, nil)
		retry := schedule.Spaced(3 * time.Millisecond).And(schedule.Recurs(2))
		write := fold.New[*backends.Error](strconv.Itoa, store.Read, step, store.Commit, retry).For(store.ReadFor).Provide(logs)
		writer := func() {
			for n := range 50 {
				if _, err := write.Call(t.Context(), "k", []int{n}); err != nil {
					t.Error(err)
					return
				}
			}
		}
		var all sync.WaitGroup
		for range 4 {
			all.Go(writer)
		}
		all.Wait()
		if engine.conflicts > 6 || len(engine.turn) > 0 {
			t.Errorf("got %d conflicts and %d open turns, want at most 6 and none", engine.conflicts, len(engine.turn))
		}
		engine.turns = 0
		if writer(); engine.turns > 0 {
			t.Errorf("a single writer took %d turns, want none", engine.turns)
		}
		engine.turn <- struct{}{}
		if _, err := logs.Read(t.Context(), "k"); err != nil { // Waiting for the turn would deadlock.
			t.Error(err)
		}
	})
}
