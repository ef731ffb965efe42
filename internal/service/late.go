package service

import (
	"context"
	"errors"
	"time"

	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/service/retention"
)

// origin lets a delivery prove that its message was not applied and then forgotten: see docs/adr/0097.
// Every process does that, because another may have a retention policy.
type origin struct {
	offset, time int64 // of the sending entry
	absent       int64 // The receiver has not applied the message below this offset.
}

// lateError is the length of a receiver that lacks the ID of a message, but may have forgotten it.
type lateError int64

func (lateError) Error() string { return "goferry: the message is late" }

var errDelivered = errors.New("goferry: the message has already been delivered or discarded")

// isLate reports whether log, which lacks the ID of r, may have forgotten it.
func (r request) isLate(log envelope.Log) bool {
	return log.First > r.origin.absent && envelope.IsMessageID(r.id) && time.Since(time.UnixMicro(r.origin.time)) > retention.Late
}

// confirmPending fails unless the sender's checkpoint is still before requests, the first of which was
// late. No ID is forgotten until then, so neither that one nor its successors had been applied.
func (s *Service) confirmPending(ctx context.Context, requests []request, late lateError) error {
	from, sent := requests[0].from, requests[0].origin
	log, err := s.Store.Read(ctx, from)
	if err != nil {
		return err
	}
	if mark, _ := log.Mark(envelope.MessagesView); mark.Shown > sent.offset {
		return errDelivered
	}
	for row, err := range s.Store.Entries(ctx, from, sent.offset, sent.offset+1) {
		if err != nil || row.Entry.Time == sent.time { // Otherwise the sender's log was replaced.
			for i := range requests {
				requests[i].origin.absent = int64(late)
			}
			return err
		}
	}
	return errDelivered
}
