package fold_test

import (
	"context"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/callctx"
)

// readReports records what a call reports about its reads. A fold needs none of the other methods.
type readReports struct {
	callctx.CallProgress
	reports   []string
	submitted callctx.Submitted
}

func (r *readReports) HasRead()       { r.reports = append(r.reports, "read") }
func (r *readReports) ReadRecovered() { r.reports = append(r.reports, "recovered") }
func (r *readReports) Retrying(error) {}

func (r *readReports) Submitted() callctx.Submitted { return r.submitted }

// Each case gives the results of the first reads and writes. All later ones succeed.
func TestWasteIsReported_AFoldReportsItsFirstReadAndRecoveredOnes(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		reads, writes []error
		want          []string
	}{
		"no failure":    {nil, nil, []string{"read"}},
		"a write fails": {nil, []error{conflict}, []string{"read"}},
		"a read fails":  {[]error{lost}, nil, []string{"recovered"}},
		"both fail":     {[]error{nil, lost}, []error{conflict}, []string{"read", "recovered"}},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			progress := &readReports{}
			ctx := context.WithValue(t.Context(), callctx.CallProgressKey{}, progress)
			s := &store{onRead: inTurn(tt.reads), onWrite: inTurn(tt.writes)}

			_, err := write(3).Provide(s).Call(ctx, "k", []string{"a"})

			assert.NoError(t, err)
			assert.EqualSlices(t, progress.reports, tt.want)
		})
	}
}

// inTurn returns the n-th of errs for the n-th operation, counted from 1, and nil after them.
func inTurn(errs []error) func(int) error {
	return func(n int) error {
		if n > len(errs) {
			return nil
		}
		return errs[n-1]
	}
}
