package ferry

import (
	"context"
	"errors"
	"time"
)

// setback is what a ferry remembers about a key after a timeout. It is not part of the lane, which
// disappears when all its callers have failed and back off.
type setback struct {
	limit     int           // inputs per batch, 0 for Config.MaxBatch
	hungUntil time.Duration // The last follow-up hung, so until then the next is a probe.
	turn      time.Duration // how long the next follow-up keeps the key's commits waiting: see attemptFailed
}

const (
	maxSetbacks = 4096            // Beyond this, the oldest is forgotten.
	setbackLife = 5 * time.Minute // since its last change
)

// setbacks holds the setbacks of at most maxSetbacks keys. Each is in both byKey and expiry, and none is
// zero. Forgetting one only restores the defaults of its key. Ferry.mu guards it.
type setbacks[K comparable] struct {
	byKey  map[K]*keptSetback[K]
	expiry timeline[K]
}

type keptSetback[K comparable] struct {
	setback
	node node[K]
}

// of returns the setback of key, which is zero for a healthy key.
func (s *setbacks[K]) of(key K) setback {
	if kept := s.byKey[key]; kept != nil {
		return kept.setback
	}
	return setback{}
}

func (s *setbacks[K]) set(key K, to setback) {
	s.forget(key)
	if to == (setback{}) {
		return
	}
	if len(s.byKey) == maxSetbacks {
		s.forget(s.expiry.head.value)
	}
	kept := &keptSetback[K]{to, node[K]{value: key}}
	s.byKey[key] = kept
	s.expiry.push(&kept.node, s.expiry.clock.now())
}

func (s *setbacks[K]) forget(key K) {
	if kept := s.byKey[key]; kept != nil {
		s.expiry.remove(&kept.node)
		delete(s.byKey, key)
	}
}

// batchLimit returns how many inputs the next batch of key may have.
func (f *Ferry[K, I, O]) batchLimit(key K) int {
	if limit := f.setbacks.of(key).limit; limit > 0 {
		return limit
	}
	return f.cfg.MaxBatch
}

// resize adapts the batch limit of a key to how its batch b has ended. Without this, callers that
// retry would form the same oversized batch forever. A batch that timed out is at least halved, and
// further if that would not fit into half of Config.BatchTimeout. Every full batch that succeeds raises
// the limit, because a call may be slow whatever its size: a quick one doubles it.
func (f *Ferry[K, I, O]) resize(b *batch[K, I, O]) {
	s, size := f.setbacks.of(b.key), len(b.inputs)
	took, timeout := f.lastReturn-b.calling.since, f.cfg.BatchTimeout
	switch {
	case size > 1 && (b.timedOut || b.context.unanswered || b.err != nil && timeout > 0 && took >= timeout):
		s.limit = size / 2
		if timeout > 0 && took > timeout {
			s.limit = max(int(float64(size)*float64(timeout)/float64(2*took)), 1)
		}
	case b.err != nil || size != s.limit:
		return
	case timeout < 0 || took < timeout/4:
		s.limit *= 2
	default:
		s.limit += s.limit/8 + 1
	}
	if s.limit >= f.cfg.MaxBatch {
		s.limit = 0
	}
	f.setbacks.set(b.key, s)
}

// isTimeout reports whether a call failed at a deadline. That may be earlier than the deadline of
// the batch, part of which a pipeline reserves for its view.
func isTimeout(err error) bool { return errors.Is(err, context.DeadlineExceeded) }
