package service

import (
	"context"
	"errors"
	"time"

	"github.com/goferry/goferry/internal/service/relay"
)

// This file measures whether commands are late, in which case the relays yield the store to them. A command's wait
// includes the slots of SubmitAll, its lane, the read and the commit. It excludes awaited views and the backpressure
// of messages, because fewer deliveries would shorten neither.

// observeCommit reports a commit to key that has just succeeded. A commit of nothing but deliveries does not count.
func (s *Service) observeCommit(key string, committed *stream) {
	if !committed.waitingSince.IsZero() {
		s.pressure.Committed(key, time.Since(committed.waitingSince))
	}
}

// observeFailure reports a command that the lanes have failed with err, if its caller has given up after a long wait.
// Under overload the lanes serve the newest commands first, so the commits alone may show nothing.
func (s *Service) observeFailure(r request, err error) {
	gaveUp := errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)
	if gaveUp && time.Since(r.waitingSince) >= relay.LateAfter {
		s.pressure.Late(r.To)
	}
}
