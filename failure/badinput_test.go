package failure_test

import (
	"context"
	"errors"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/arrange"
)

// forNow makes its cause transient, as a full outbox does with the error of another input's row.
type forNow struct{ error }

func (e forNow) Unwrap() error   { return e.error }
func (e forNow) Permanent() bool { return false }

func TestIsBadInput(t *testing.T) {
	t.Parallel()
	invalid := &backends.Error{Class: backends.ErrRefused, Err: backends.ErrInvalid}

	tests := []struct {
		name string
		err  error
		want bool
	}{
		{"nil", nil, false},
		{"invalid", invalid, true},
		{"closed", &ferry.Error{Err: ferry.ErrClosed}, false},
		{"after a lost reply", &ferry.Error{Sent: true, Unknown: true, Err: invalid}, false},
		{"transient", forNow{invalid}, false},
		{"joined with an unknown outcome", errors.Join(invalid, context.Canceled), false},
	}
	for _, test := range tests {
		if got := failure.IsBadInput(test.err); got != test.want {
			t.Errorf("%s: got %v, want %v", test.name, got, test.want)
		}
	}
}

// A read that fails for one ID fails its whole batch, which may also have the retry of a stored input.
func TestTheErrorOfSeveralInputsBlamesNone(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		lanes := ferry.PerKey(ferry.Config{Linger: arrange.Linger, Values: ferry.NoValues}, func(int) int { return 0 }, func(context.Context, int, []int) ([]int, error) {
			return nil, &backends.Error{Op: "read", Class: backends.ErrRefused, Err: backends.ErrInvalid}
		})
		defer func() { assert.NoError(t, lanes.Close(t.Context())) }()

		submit := func(input int) {
			_, err := lanes.Submit(t.Context(), input)
			assert.ErrorIs(t, err, backends.ErrInvalid)
			assert.Equal(t, failure.IsBadInput(err), false)
		}
		arrange.OneBatch(t, func() { submit(0) }, func() { submit(1) })

		assert.Equal(t, failure.IsBadInput(assert.Err(lanes.Submit(t.Context(), 0))), true)
	})
}
