package sheets

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	sheetsv4 "google.golang.org/api/sheets/v4"
)

func TestBackgroundWorkThatNeverBeginsFails(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		q := Open(&sheetsv4.Service{}, "id", Config{})
		defer q.Close(t.Context())
		q.gap = time.Now().Add(time.Hour)

		err := q.backgroundTurn(t.Context(), new(bool), func(context.Context) error { return nil })
		if !errors.Is(err, &Error{Code: CodeConflict}) {
			t.Errorf("got %v, want a conflict", err)
		}
	})
}
