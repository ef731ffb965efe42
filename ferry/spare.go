package ferry

import (
	"context"

	"github.com/goferry/goferry/internal/pipeline/callctx"
)

// enqueueSpare queues inputs under one lock, so that no batch starts with only the first of them. It
// stops at the first that exceeds the spare capacity: see [callctx.WithSpare].
func (f *Ferry[K, I, O]) enqueueSpare(ctx context.Context, inputs []I, waiters []*waiter[K, I, O], errs []error) {
	keys := make([]K, len(inputs))
	for i, input := range inputs {
		waiters[i], keys[i], errs[i] = f.waiterFor(ctx, input)
	}
	f.mu.Lock()
	defer f.unlock()
	var refusal error
	for i, w := range waiters {
		switch {
		case errs[i] != nil:
			continue
		case refusal != nil:
		case f.closing || f.hasSpare(w, keys[i]):
			refusal = f.arrive(w, keys[i], nil)
		default:
			refusal = callctx.ErrNoSpare
		}
		if refusal != nil {
			f.recycleWaiter(w)
			errs[i] = &Error{Key: keys[i], Err: refusal}
		}
	}
}

// hasSpare reports whether w would leave half of each bound free, or be alone within it.
func (f *Ferry[K, I, O]) hasSpare(w *waiter[K, I, O], key K) bool {
	if l := f.lanes[key]; l != nil && l.places >= max(1, f.cfg.MaxQueuedPerKey/2) {
		return false
	}
	return f.queuedInputs == 0 || f.queuedInputs < f.cfg.MaxQueued/2 && w.weight <= f.cfg.MaxQueuedWeight/2-f.queuedWeight
}
