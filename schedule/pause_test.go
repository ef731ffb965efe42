package schedule_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/schedule"
)

// slot records what is done with it, and refuses to be given away if it is full.
type slot struct {
	did  []string
	full error
}

func (s *slot) Yield() error {
	s.did = append(s.did, "yield")
	return s.full
}

func (s *slot) Take(context.Context) { s.did = append(s.did, "take") }

// A pause gives the slot away for its time, if there is any, and always takes it back.
func TestPause(t *testing.T) {
	t.Parallel()
	full := errors.New("too many pause")
	tests := []struct {
		name     string
		d        time.Duration
		deadline time.Duration
		full     error
		holding  bool
		want     []string
		err      error
		took     time.Duration
	}{
		{"to its end", time.Second, time.Hour, nil, false, []string{"yield", "take"}, nil, time.Second},
		{"cut short", time.Hour, time.Second, nil, false, []string{"yield", "take"}, context.DeadlineExceeded, time.Second},
		{"ended before", time.Hour, 0, nil, false, nil, context.DeadlineExceeded, 0},
		{"nothing", 0, time.Hour, nil, false, nil, nil, 0},
		{"refused", time.Second, time.Hour, full, false, []string{"yield"}, full, 0},
		{"holding", time.Second, time.Hour, nil, true, nil, nil, time.Second},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := &slot{full: tt.full}
				ctx, cancel := context.WithTimeout(context.WithValue(t.Context(), schedule.SlotKey{}, s), tt.deadline)
				defer cancel()
				if tt.holding {
					ctx = schedule.Holding(ctx)
				}
				c := newClock()
				err := schedule.Pause(ctx, tt.d)
				c.note()
				c.want(t, tt.took)
				if !same(err, tt.err) || !slices.Equal(s.did, tt.want) {
					t.Errorf("got %v after %v, want %v after %v", err, s.did, tt.err, tt.want)
				}
			})
		})
	}
}

// If a call cannot pause, its last run is its result.
func TestRetriesEndIfThereIsNoPause(t *testing.T) {
	t.Parallel()
	full := errors.New("too many pause")
	ctx := context.WithValue(t.Context(), schedule.SlotKey{}, &slot{full: full})
	value, err := schedule.RetryFailures[error](ctx, schedule.Spaced(time.Second), func(context.Context) (int, error) { return 7, errFailed })
	assert.ErrorIs(t, err, errFailed)
	assert.ErrorIs(t, err, full)
	if want := "failed (not retried: too many pause)"; value != 7 || err.Error() != want {
		t.Errorf("got %v, %q, want 7, %q", value, err, want)
	}
}
