package projected

import (
	"sync"

	"github.com/goferry/goferry/failure"
)

// runRecovered runs f, and returns a panic as an error.
func runRecovered(f func() error) (err error) {
	defer failure.Recover(&err)

	return f()
}

// runInGoroutine runs f in a new goroutine and waits for it, so that the caller also survives a call of
// runtime.Goexit in f. That is returned as [ErrGoexit], and a panic as an error.
func runInGoroutine(f func() error) error {
	err := ErrGoexit
	var wg sync.WaitGroup
	wg.Go(func() { err = runRecovered(f) })
	wg.Wait()
	return err
}
