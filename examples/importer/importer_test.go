package importer

import (
	"context"
	"errors"
	"io"
	"strconv"
	"testing"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

func accountOf(line Line) string { return line.Account }

// oneChunk is a source in memory.
type oneChunk struct {
	lines    []Line
	asideErr error

	saved bool
}

func (s *oneChunk) Next(context.Context) ([]Line, error) {
	if s.saved {
		return nil, io.EOF
	}
	return s.lines, nil
}

func (s *oneChunk) SetAside(context.Context, Line, error) error {
	return s.asideErr
}

func (*oneChunk) NotAside(_ context.Context, chunk []Line) ([]Line, error) { return chunk, nil }

func (s *oneChunk) SaveOffset(context.Context) error {
	s.saved = true
	return nil
}

func TestChunksAroundTheLimitsOfTheQueue(t *testing.T) {
	t.Parallel()
	for _, overflow := range []ferry.Overflow{ferry.Reject, ferry.Wait, ferry.WaitUpTo(time.Millisecond)} {
		for _, size := range []int{0, 7, 8, 9, 500} {
			assert.RunInBubble(t, strconv.Itoa(size), func(t *testing.T) {
				var booked []Line
				calls := 0
				flaky := func(_ context.Context, _ string, lines []Line) ([]outbox.Outcome[Entry], error) {
					time.Sleep(3 * time.Millisecond)
					calls++
					if calls%7 < 3 {
						return nil, errors.New("down")
					}
					booked = append(booked, lines...)
					return make([]outbox.Outcome[Entry], len(lines)), nil
				}
				lanes := ferry.PerKey(ferry.Config{MaxBatch: 3, MaxQueuedPerKey: 8, Overflow: overflow, Values: ferry.NoValues}, accountOf, flaky)
				defer lanes.Close(t.Context())

				source := &oneChunk{}
				for n := range size {
					source.lines = append(source.lines, Line{Account: "1", ID: strconv.Itoa(n)})
				}

				assert.Must(t, Run(t.Context(), lanes, source))
				assert.EqualSlices(t, booked, source.lines)
			})
		}
	}
}

func TestAnUnfinishedChunkKeepsItsOffset(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		down := func(context.Context, string, []Line) ([]outbox.Outcome[Entry], error) { return nil, errors.New("down") }
		lanes := ferry.PerKeyWeighed(ferry.Config{Values: ferry.NoValues}, accountOf, func(line Line) int { return int(line.Cents) }, down)
		errDisk := errors.New("the disk is full")

		wantStop := func(cents int64, want error) {
			t.Helper()
			ctx, cancel := context.WithTimeout(t.Context(), 2500*time.Millisecond)
			defer cancel()

			source := &oneChunk{lines: []Line{{"1", "a", cents}, {"1", "b", 1}}, asideErr: errDisk}
			assert.ErrorIs(t, Run(ctx, lanes, source), want)
			assert.Equal(t, source.saved, false)
		}

		wantStop(1, context.DeadlineExceeded)
		wantStop(-1, errDisk)

		assert.Must(t, lanes.Close(t.Context()))
		wantStop(1, ferry.ErrClosed)
	})
}
