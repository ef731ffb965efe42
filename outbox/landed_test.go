package outbox_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/schedule"
)

// spelling appends each input to the state. It rejects "x" after the state "a", and its rows do not show the state.
func spelling() outbox.Pipeline[string, string, string] {
	step := func(state, letter string) (next, row string, rejection error) {
		if state+letter == "ax" {
			return state, "", errors.New("not after a")
		}
		return state + letter, letter, nil
	}
	return outbox.New(func(letter string) string { return letter }, step, outbox.Config{Retry: schedule.Recurs(1)})
}

// The write of "axb" is lost, and a rival commits before the retry. Unless that has the same effect, x must be decided again.
func TestARivalsCommitIsNoProofOfALostWrite(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		rival []string // Its batches.
		want  string
	}{
		"the same batch":                 {[]string{"axb"}, "ab"},
		"the same IDs in another order":  {[]string{"ba"}, "bax"},
		"the same effect in two commits": {[]string{"a", "b"}, "abx"},
		"a further input":                {[]string{"abc"}, "abcx"},
		"a part of the batch":            {[]string{"a"}, "ab"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			table := outbox.InMemory[string]()
			rival := spelling()

			write, lost := rival, false
			write.Fold.Write = func(
				table outbox.Table[string], ctx context.Context, key string, read, next outbox.Record[string, string],
			) (outbox.Record[string, string], error) {
				if lost {
					return rival.Fold.Write(table, ctx, key, read, next)
				}

				lost = true
				for _, batch := range tt.rival {
					assert.Value(rival.Provide(table).Call(ctx, key, strings.Split(batch, "")))
				}
				return read, backends.ErrUnknown
			}

			assert.Value(write.Provide(table).Call(t.Context(), "k", []string{"a", "x", "b"}))
			assert.Equal(t, assert.Value(write.Fold.Read(table, t.Context(), "k")).State, tt.want)
		})
	}
}
