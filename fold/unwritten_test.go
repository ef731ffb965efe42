package fold_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/blame"
	"github.com/goferry/goferry/internal/base/callctx"
	"github.com/goferry/goferry/schedule"
)

type noReplyError struct{}

func (noReplyError) Error() string { return "no reply" }

// callOnReads runs a fold whose record is the number of the read. Only the input "write" changes it, and loses its reply.
// The input "refund" refers to "a".
func callOnReads(t *testing.T, inputs []string, onRead func(ctx context.Context, n int) error) ([]int, error) {
	reads := 0
	read := func(_ struct{}, ctx context.Context, _ string) (int, error) {
		reads++
		return reads, onRead(ctx, reads)
	}
	step := func(n int, id string) (int, int, bool) { return n, n, id == "write" }
	write := func(struct{}, context.Context, string, int, int) (int, error) { return 0, noReplyError{} }

	f := fold.New[noReplyError](func(id string) string { return id }, read, step, write, schedule.Recurs(1))
	f.Refs = func(id string) []string { return map[string][]string{"refund": {"a"}}[id] }
	return f.Provide(struct{}{}).Call(t.Context(), "k", inputs)
}

func TestOneOrder_WhichBatchesAreReadAgain(t *testing.T) {
	t.Parallel()
	tests := []struct {
		inputs []string
		reads  int
	}{
		{[]string{"a", "a"}, 1},
		{[]string{"rejected", "a"}, 1},
		{[]string{"a", "rejected"}, 2},
		{[]string{"refund"}, 2},
		{[]string{"a", "b", "a", "rejected"}, 3},
	}
	for _, test := range tests {
		outs, err := callOnReads(t, test.inputs, func(ctx context.Context, n int) error {
			callctx.FoundLater(ctx, map[string]bool{"a": true})
			if n > 1 {
				callctx.FoundLater(ctx, map[string]bool{"b": true})
			}
			return nil
		})
		assert.Must(t, err)
		assert.Equal(t, outs[0], test.reads)
	}
}

func TestDurableAnswers_AReadThatIsNotConfirmedIsRepeated(t *testing.T) {
	t.Parallel()
	outs, err := callOnReads(t, []string{"a"}, func(ctx context.Context, n int) error {
		if n == 1 {
			callctx.ConfirmLater(ctx, func(context.Context) error { return errors.New("the primary is gone") })
		}
		return nil
	})
	assert.Must(t, err)
	assert.Equal(t, outs[0], 2)
}

func TestWhatAnUndecodableDuplicateSaysAboutItsBatch(t *testing.T) {
	t.Parallel()
	tests := []struct {
		inputs                []string
		failingRead           int
		notWritten, divisible bool
	}{
		{inputs: []string{"a", "write"}, failingRead: 1, divisible: true},
		{inputs: []string{"a", "write"}, failingRead: 2},
		{inputs: []string{"refund"}, failingRead: 1, notWritten: true},
	}
	for _, test := range tests {
		_, err := callOnReads(t, test.inputs, func(_ context.Context, n int) error {
			if n < test.failingRead {
				return nil
			}
			return blame.Accepted([]string{"a"}, failure.New("undecodable"))
		})

		_, divisible := failure.Divide(err)
		assert.Equal(t, divisible, test.divisible)
		assert.Equal(t, failure.IsNotWritten(err), test.notWritten)
		assert.Equal(t, strings.Contains(err.Error(), "accepted before"), !test.notWritten)
	}
}

// noting returns a store that calls onRead with the context of each read, and fails with its error.
func noting(onRead func(ctx context.Context) error) *store {
	s := &store{}
	s.onRead = func(int) error { return onRead(s.contexts[len(s.contexts)-1]) }
	return s
}

// The store holds "a", which the call submits again.
func TestDurableAnswers_AnInputIsReportedAsAcceptedOnlyOnceThatIsConfirmed(t *testing.T) {
	t.Parallel()
	errUndecodable, errNoStandby := failure.New("undecodable"), errors.New("the standby is down")
	undecodable := func(id string) error { return blame.Accepted([]string{id}, errUndecodable) }

	tests := map[string]struct {
		readErr, confirmErr, want error
		unknown, accepted         bool
	}{
		"unconfirmed":                 {confirmErr: errNoStandby, want: errNoStandby, unknown: true},
		"undecodable and unconfirmed": {readErr: undecodable("a"), confirmErr: errNoStandby, want: errNoStandby, unknown: true},
		"undecodable and confirmed":   {readErr: undecodable("a"), want: errUndecodable, unknown: true, accepted: true},
		"another ID is undecodable":   {readErr: undecodable("b"), confirmErr: errNoStandby, want: errUndecodable},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			s := noting(func(ctx context.Context) error {
				callctx.ConfirmLater(ctx, func(context.Context) error { return test.confirmErr })
				return test.readErr
			})
			s.record = record{1, []string{"a"}}

			_, err := call(t, s, 0, "a")

			assert.ErrorIs(t, err, test.want)
			wantError(t, err, 1, fold.Reading, test.unknown)
			assert.Equal(t, strings.Contains(err.Error(), "accepted before"), test.accepted)
		})
	}
}

func TestAnInputThatRefersToNoFoundRowIsReadOnce(t *testing.T) {
	t.Parallel()
	for _, refs := range []func(string) []string{nil, func(string) []string { return []string{"absent"} }} {
		s := noting(func(ctx context.Context) error {
			callctx.FoundLater(ctx, map[string]bool{"a": true})
			return nil
		})
		f := write(0)
		f.Refs = refs

		assert.NoError(t, assert.Err(f.Provide(s).Call(t.Context(), "k", []string{"bad"})))
		wantOps(t, s, "read")
	}
}

func TestARejectedWriteNamesItsCulpritByID(t *testing.T) {
	t.Parallel()
	for id, want := range map[string]int{"a": 0, "b": 1, "absent": -1} {
		rejection := &blame.CulpritError[string]{ID: id, Err: &refusal{&storeError{"too large", true}}}

		_, err := call(t, &store{onWrite: inTurn([]error{rejection})}, 0, "a", "b")

		culprit, divisible := failure.Divide(err)
		assert.Equal(t, culprit, want)
		assert.Equal(t, divisible, true)
	}
}
