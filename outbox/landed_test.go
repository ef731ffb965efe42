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

// afterRival loses the write of "axb", and lets rival act before the retry. It returns the state at the end.
func afterRival(t *testing.T, table outbox.Table[string], rival func()) string {
	t.Helper()
	type record = outbox.Record[string, string]

	write, lost := spelling(), false
	commit := write.Fold.Write
	write.Fold.Write = func(table outbox.Table[string], ctx context.Context, key string, read, next record) (record, error) {
		if lost {
			return commit(table, ctx, key, read, next)
		}

		lost = true
		rival()
		return read, backends.ErrUnknown
	}

	assert.Value(write.Provide(table).Call(t.Context(), "k", []string{"a", "x", "b"}))
	return assert.Value(write.Fold.Read(table, t.Context(), "k")).State
}

// x must be decided again, unless one commit has had the same effect as the lost write.
func TestARivalsCommitIsNoProofOfALostWrite(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		batches []string
		want    string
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
			rival := func() {
				for _, batch := range tt.batches {
					assert.Value(spelling().Provide(table).Call(t.Context(), "k", strings.Split(batch, "")))
				}
			}
			assert.Equal(t, afterRival(t, table, rival), tt.want)
		})
	}
}

func TestTwoCommitsWhoseRowsWaitAreNoCommitAndProjection(t *testing.T) {
	t.Parallel()
	table := struct{ outbox.Table[string] }{outbox.InMemory[string]()}
	rival := func() {
		for _, letter := range []string{"a", "b"} {
			assert.Value(spelling().Fold.Provide(table).Call(t.Context(), "k", []string{letter}))
		}
	}
	assert.Equal(t, afterRival(t, table, rival), "abx")
}
