package otelferry_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/arrange"
	"github.com/goferry/goferry/outbox"
)

func (l *listener) wantInputs(t *testing.T, bad, other int) {
	t.Helper()
	l.want(t, map[string]string{
		"goferry.inputs{goferry.input.bad=true}":  fmt.Sprint(bad),
		"goferry.inputs{goferry.input.bad=false}": fmt.Sprint(other),
	})
}

func TestOnlyBadInputsAreCountedAsBad(t *testing.T) {
	t.Parallel()
	invalid := &backends.Error{Class: backends.ErrRefused, Err: backends.ErrInvalid}
	down := &backends.Error{Class: backends.ErrRefused}

	tests := []struct {
		name string
		err  error
		bad  int
	}{
		{"success", nil, 0},
		{"outage", down, 0},
		{"cancelled", context.Canceled, 0},
		{"single inputs", ferry.InputErrors{nil, invalid, down}, 1},
		{"all together", invalid, 3},
	}
	for _, test := range tests {
		assert.RunInBubble(t, test.name, func(t *testing.T) {
			l := listen()
			f := carry(t, ferry.Config{Observer: l.observer(t), Linger: arrange.Linger}, func(_ context.Context, _ string, inputs []string) ([]string, error) {
				return inputs, test.err
			})
			l.wantInputs(t, 0, 0)

			f.SubmitAll(t.Context(), []string{"a", "a", "a"})
			l.wantInputs(t, test.bad, 3-test.bad)
		})
	}
}

func TestTheInputsOfASplitBatchAreCountedOnce(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		l := listen()
		echo := func(n int, input string) (int, string, error) { return n + 1, input, nil }
		write := outbox.New(strings.Clone, echo, outbox.Config{}).Provide(smallTable{outbox.InMemory[string]()})

		var sizes []int
		f := carry(t, ferry.Config{Observer: l.observer(t), Linger: arrange.Linger}, func(ctx context.Context, _ string, inputs []string) ([]string, error) {
			sizes = append(sizes, len(inputs))
			return inputs, assert.Err(write.Call(ctx, inputs[0][:1], inputs))
		})

		f.SubmitAll(t.Context(), []string{"a1", "a\xff", "a2", "a3", "a4", strings.Repeat("a", 600), "a5", "a6"})
		assert.Equal(t, slices.Max(sizes), 8)
		l.wantInputs(t, 2, 6)

		f.SubmitAll(t.Context(), []string{"!1", "!2"}) // The table rejects this key.
		l.wantInputs(t, 4, 6)
	})
}
