package fold_test

import (
	"context"
	"testing"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/callctx"
	"github.com/goferry/goferry/schedule"
)

// newerRow is a fold without retries, whose record is the number of the read. Each read finds the row "a" after the record,
// and the input "refund" refers to that row.
type newerRow struct {
	badReads int    // Up to this read,
	panicsOn string // Step panics on this input,
	writeErr error  // and Write fails with this error.
	noRefs   bool

	reads int
}

func (n *newerRow) call(t *testing.T, inputs ...string) error {
	read := func(_ struct{}, ctx context.Context, _ string) (int, error) {
		callctx.FoundLater(ctx, map[string]bool{"a": true})
		n.reads++
		return n.reads, nil
	}
	step := func(record int, id string) (int, int, bool) {
		if id == n.panicsOn && record <= n.badReads {
			panic("confused")
		}
		return record, record, id != "a"
	}
	write := func(_ struct{}, _ context.Context, _ string, record, _ int) (int, error) {
		if record <= n.badReads {
			return 0, n.writeErr
		}
		return record, nil
	}

	f := fold.New[noReplyError](func(id string) string { return id }, read, step, write, schedule.Recurs(0))
	if !n.noRefs {
		f.Refs = func(id string) []string { return map[string][]string{"refund": {"a"}}[id] }
	}
	return assert.Err(f.Provide(struct{}{}).Call(t.Context(), "k", inputs))
}

func TestAFailureOnARowThatMayBeNewerThanTheRecord(t *testing.T) {
	t.Parallel()
	const none = -1
	tooLarge := &storeError{"too large", true}

	tests := map[string]struct {
		fold           newerRow
		inputs         []string
		reads, culprit int
		fails          bool
	}{
		"a panic":                    {newerRow{badReads: 1, panicsOn: "refund"}, []string{"b", "refund"}, 2, none, false},
		"a panic behind the ref":     {newerRow{badReads: 1, panicsOn: "b"}, []string{"refund", "b"}, 2, none, false},
		"a panic ahead of the ref":   {newerRow{badReads: 1, panicsOn: "b"}, []string{"b", "refund"}, 1, 0, true},
		"a panic that recurs":        {newerRow{badReads: 9, panicsOn: "refund"}, []string{"b", "refund"}, 2, 1, true},
		"a panic without Refs":       {newerRow{badReads: 1, panicsOn: "b", noRefs: true}, []string{"a", "b"}, 1, 1, true},
		"a refusal":                  {newerRow{badReads: 1, writeErr: &refusal{tooLarge}}, []string{"refund"}, 2, none, false},
		"a refusal that recurs":      {newerRow{badReads: 9, writeErr: &refusal{tooLarge}}, []string{"refund"}, 2, none, true},
		"a refusal of another input": {newerRow{badReads: 1, writeErr: &refusal{tooLarge}}, []string{"b"}, 1, none, true},
		"a refusal without Refs":     {newerRow{badReads: 1, writeErr: &refusal{tooLarge}, noRefs: true}, []string{"a", "b"}, 1, none, true},
		"a transient refusal":        {newerRow{badReads: 1, writeErr: &refusal{&storeError{"busy", false}}}, []string{"refund"}, 1, none, true},
		"an unknown outcome":         {newerRow{badReads: 1, writeErr: tooLarge}, []string{"refund"}, 1, none, true},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			err := test.fold.call(t, test.inputs...)
			culprit, _ := failure.Divide(err)

			assert.Equal(t, err != nil, test.fails)
			assert.Equal(t, culprit, test.culprit)
			assert.Equal(t, test.fold.reads, test.reads)
		})
	}
}
