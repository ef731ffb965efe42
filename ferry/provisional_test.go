package ferry_test

import (
	"context"
	"testing"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/callctx"
)

// If a call does not return in time, its callers get what it has told before.
func TestCommitDecides_WhatACallHasToldIsTheAnswer(t *testing.T) {
	for name, tt := range map[string]struct {
		told any
		want map[string]string // the others are told that the outcome is unknown
	}{
		"all":              {func(input string) (string, bool) { return "told " + input, true }, map[string]string{"a1": "told a1", "a2": "told a2"}},
		"one":              {func(input string) (string, bool) { return "told " + input, input == "a1" }, map[string]string{"a1": "told a1"}},
		"panic":            {func(input string) (string, bool) { return "", []bool{true}[len(input)] }, nil},
		"nothing":          {nil, nil},
		"of another ferry": {func(int) (int, bool) { return 1, true }, nil},
	} {
		assert.RunInBubble(t, name, func(t *testing.T) {
			p := open(t, ferry.Config{Linger: time.Second, BatchTimeout: time.Second, CancelGrace: time.Second})
			tickets := []*ticket{p.submit("a1"), p.submit("a2")}
			pass(time.Second)
			callProgress := p.trip("a").ctx.Value(callctx.CallProgressKey{}).(callctx.CallProgress)
			callProgress.Tell(func(string) (string, bool) { return "told earlier", true })
			callProgress.Tell(tt.told)
			pass(2 * time.Second)
			for _, tk := range tickets {
				if want, known := tt.want[tk.input]; !known {
					tk.wantUnknown(t, ferry.ErrStillOut)
				} else if tk.out() != want || tk.err() != nil {
					t.Errorf("%s: got %q, %v, want %q", tk.input, tk.out(), tk.err(), want)
				}
			}
			p.land("a")
		})
	}
}

func TestGracefulClose_ACallStillOutAnswersWithWhatItHasTold(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := open(t, ferry.Config{CancelGrace: time.Second, BatchTimeout: -1})
		committed, silent := p.submit("a1"), p.submit("b1")

		callProgress := p.trip("a").ctx.Value(callctx.CallProgressKey{}).(callctx.CallProgress)
		callProgress.Tell(func(input string) (string, bool) { return "told " + input, true })

		wait, cancel := p.closing()
		cancel()
		committed.wantPending(t)

		pass(time.Second)
		assert.ErrorIs(t, wait(), context.Canceled)
		assert.NoError(t, committed.err())
		assert.Equal(t, committed.out(), "told a1")
		silent.wantUnknown(t, ferry.ErrStillOut)

		p.land("a", "b")
	})
}
