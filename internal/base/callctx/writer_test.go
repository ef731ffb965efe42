package callctx

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestTurnExpires(t *testing.T) {
	t.Parallel()
	for want, then := range map[time.Duration]func(*Writer){
		0:         func(w *Writer) { w.End(false) },
		turnGrace: func(w *Writer) { w.End(true) },
		turnLimit: func(w *Writer) { w.End(true); w.Take(nil) },
	} {
		synctest.Test(t, func(t *testing.T) {
			w, began, released := &Writer{Context: t.Context()}, time.Now(), make(chan struct{})
			w.Take(func(_, _ time.Duration) func() { return func() { close(released) } })
			then(w)
			if <-released; time.Since(began) != want {
				t.Errorf("released after %v, want %v", time.Since(began), want)
			}
			w.End(false) // A second release would panic.
		})
	}
}
