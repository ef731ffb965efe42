package settle_test

import (
	"context"
	"errors"
	"testing"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/internal/settle"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
)

func TestAnUnsentRetryDoesNotDenyTheFirstAttempt(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		unsent := &ferry.Error{Err: errors.New("the cause")}
		_, queued, err := settle.Submit(t.Context(), true, func(context.Context) (sheets.Outcome, error) {
			return sheets.Outcome{}, unsent
		})

		assert.Equal(t, queued, true)
		assert.MustErrorIs(t, err, unsent)
		assert.Equal(t, err.Error(), "the cause")
	})
}
