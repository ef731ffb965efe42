package postgres

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestViewSlots(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		slots := viewSlots{used: make(chan struct{}, 1)}
		want := func(ctx context.Context, view string, want error) {
			if err := slots.acquire(ctx, viewName{view: view}, time.Hour); !errors.Is(err, want) {
				t.Errorf("%s: got %v, want %v", view, err, want)
			}
		}
		want(t.Context(), "first", nil)
		want(t.Context(), "at its limit", errViewsBusy)
		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		want(short, "before its deadline", errViewsBusy)

		go want(t.Context(), "blocked", errViewBlocked)
		go want(t.Context(), "healthy", nil)
		synctest.Wait()
		slots.shed(viewName{view: "blocked"})
		slots.release()
		synctest.Wait()
		want(t.Context(), "blocked", errViewsBusy) // A later caller waits again.
	})
}
