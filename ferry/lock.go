package ferry

import (
	"runtime"
	"sync"
)

// lock is a mutex for very short critical sections. Going to sleep on a mutex and being woken takes many times as long
// as such a section, so a goroutine that finds the lock taken first yields the processor a few times. With hundreds of
// callers on busy cores, most then find the lock free.
type lock struct{ sync.Mutex }

// Lock acquires l. It yields up to three times before it sleeps.
func (l *lock) Lock() {
	for range 3 {
		if l.TryLock() {
			return
		}
		runtime.Gosched()
	}
	l.Mutex.Lock()
}
