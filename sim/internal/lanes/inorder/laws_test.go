package inorder_test

import (
	"errors"
	"fmt"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/sim/internal/explore"
	"github.com/goferry/goferry/sim/internal/lanes"
)

const (
	// No input of SubmitInOrder is sent after an earlier one of its key has failed.
	noOvertaking explore.Law = "no overtaking"
	// No other input is skipped.
	skipsForCause explore.Law = "skips for cause"
)

// check returns a law that the finished history has broken, or nil. It adds the causes of skips to seen.
func (w *world) check(seen explore.Coverage) *explore.Violation {
	for _, r := range w.readers {
		firstFailed := map[string]*input{}
		for _, in := range r.inputs {
			cause := firstFailed[in.key]
			if law := in.brokenLaw(cause); law != "" {
				return &explore.Violation{Law: law, Text: fmt.Sprintf("%v got %v, and the first to fail was %v", in, in.err, cause)}
			}

			if errors.Is(in.err, ferry.ErrSkipped) {
				seen[situation(in, cause)]++
			}
			if r.inOrder && in.err != nil && cause == nil {
				firstFailed[in.key] = in
			}
		}
	}

	stats := w.ferry.Stats()
	if w.running > 0 || stats.Lanes != 0 || stats.Queued != 0 || stats.Waiting != 0 {
		return &explore.Violation{Law: lanes.Books, Text: fmt.Sprintf("%d calls have not returned: %+v", w.running, stats)}
	}
	return nil
}

// brokenLaw checks one input. cause is the first input of the same key and SubmitInOrder that has failed before it, or nil.
func (in *input) brokenLaw(cause *input) explore.Law {
	skipped := errors.Is(in.err, ferry.ErrSkipped)

	switch {
	case !in.answered:
		return lanes.Answered
	case cause != nil && in.lastCall > cause.lastCall:
		return noOvertaking
	case skipped && cause == nil:
		return skipsForCause
	case skipped && (!failure.IsNotWritten(in.err) || failure.IsPermanent(in.err)):
		return lanes.Truth
	case in.err == nil && (!in.written || in.out != in.name):
		return lanes.Truth
	case failure.IsNotWritten(in.err) && in.written:
		return lanes.Truth
	case ferry.NotSent(in.err) != (in.lastCall == 0):
		return lanes.NotSent
	}
	return ""
}

// causes are the errors after which the simulation must have seen a skip.
var causes = []error{errStore, ferry.ErrWeight, ferry.ErrOverloaded, ferry.ErrStillOut, ferry.ErrClosed}

const afterSplit = "a later part of a split batch"

func situation(skipped, cause *input) string {
	if skipped.lastCall > 0 {
		return afterSplit
	}
	for _, err := range causes {
		if errors.Is(cause.err, err) {
			return err.Error()
		}
	}
	return "another cause"
}
