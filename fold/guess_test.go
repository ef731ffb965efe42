package fold_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
)

// The store holds "a" at version 1, and the call may not retry.
func TestGuessesAreChecked_RightAndWrongOnes(t *testing.T) {
	t.Parallel()
	current := record{1, []string{"a"}}
	for name, tt := range map[string]struct {
		guess             record
		inputs, ops, outs string
		firstWrite        error
	}{
		"right":       {current, "b c", "write", "b at 1,c at 2", nil},
		"stale":       {record{}, "b", "write read write", "b at 1", nil},
		"no change":   {record{0, []string{"b"}}, "b", "read write", "b at 1", nil},
		"some change": {record{1, []string{"c"}}, "b c", "read write", "b at 1,c at 2", nil},
		"panic":       {record{1, []string{"panic"}}, "b", "read write", "b at 1", nil},
		"duplicate":   {record{1, nil}, "a", "write read", "a was at 0", &refusal{&storeError{"stored", true}}},
		"unknown":     {current, "b", "write", "", lost},
		"throttled":   {current, "b", "write", "", &storeError{"throttled", true}},
	} {
		t.Run(name, func(t *testing.T) {
			s, f := &store{record: current}, write(0)
			s.onWrite = func(n int) error { return map[int]error{1: tt.firstWrite}[n] }
			f.Guess = func(*store, string, []string) (record, bool) { return tt.guess, true }
			f.Step = func(r record, input string) (record, string, bool) {
				if len(r.log) > 0 && r.log[0] == "panic" {
					panic("on a stale record")
				}
				return step(r, input)
			}
			outs, err := f.Provide(s).Call(t.Context(), "k", strings.Fields(tt.inputs))
			wantOps(t, s, strings.Fields(tt.ops)...)
			assert.Equal(t, strings.Join(outs, ","), tt.outs)
			if errors.Is(tt.firstWrite, lost) {
				wantError(t, err, 1, fold.Writing, true)
			}
		})
	}
}

func TestACallWithoutAGuessReadsFirst(t *testing.T) {
	t.Parallel()
	s := &store{record: record{1, []string{"a"}}}
	f := write(0)
	f.Guess = func(*store, string, []string) (record, bool) { return record{}, false }

	outs, err := f.Provide(s).Call(t.Context(), "k", []string{"b"})

	wantAnswers(t, outs, err, "b at 1")
	wantOps(t, s, "read", "write")
}

// The first write is stored, but its reply is lost. The retry must find that out by a read.
func TestARetryDoesNotGuess(t *testing.T) {
	t.Parallel()
	s := &store{onWrite: inTurn([]error{lost})}
	f := write(1)
	f.Guess = func(*store, string, []string) (record, bool) { return record{}, true }

	outs, err := f.Provide(s).Call(t.Context(), "k", []string{"a"})

	wantAnswers(t, outs, err, "a was at 0")
	wantOps(t, s, "write", "read")
}

// A permanent failure of a guessed write leads to a read only if it says that nothing was written.
func TestAGuessedWriteThatMayHaveHappenedEndsTheAttempt(t *testing.T) {
	t.Parallel()
	s := &store{onWrite: inTurn([]error{failure.New("invalid reply")})}
	f := write(0)
	f.Guess = func(*store, string, []string) (record, bool) { return record{}, true }

	_, err := f.Provide(s).Call(t.Context(), "k", []string{"a"})

	wantError(t, err, 1, fold.Writing, true)
	wantOps(t, s, "write")
}

func TestAGuessIsNotWrittenAfterTheContextHasEnded(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()

	s, f := &store{}, write(0)
	f.Guess = func(*store, string, []string) (record, bool) {
		cancel()
		return record{}, true
	}

	_, err := f.Provide(s).Call(ctx, "k", []string{"a"})

	assert.ErrorIs(t, err, context.Canceled)
	assert.Equal(t, s.count("write"), 0)
}

// The guess may have caused the rejection, so a ferry must not split the batch when the read after it fails.
func TestARejectedGuessDoesNotCountAgainstTheInputs(t *testing.T) {
	t.Parallel()
	s := &store{onWrite: inTurn([]error{&refusal{&storeError{"stored", true}}}), onRead: inTurn([]error{lost})}
	f := write(0)
	f.Guess = func(*store, string, []string) (record, bool) { return record{}, true }

	_, err := f.Provide(s).Call(t.Context(), "k", []string{"a", "b"})

	wantError(t, err, 1, fold.Reading, false)
	_, divisible := failure.Divide(err)
	assert.Equal(t, divisible, false)
}
