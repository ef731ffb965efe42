package service

import (
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/relay"
)

// request is the input of a lane. Its Message has the key, and says which of three things the request is:
//
//   - With a Command, it is a caller's command, a message, or the command of a route or a timer.
//   - With only the events in Compensation, it is a compensation or a reply, which needs no call of decide.
//   - With neither, it asks for an empty entry, which stores the state.
//
// The fold may pass a request to [Service.step] several times, once per attempt. The ID makes sure that its entry is
// appended at most once. A request is passed by value, so whatever must survive from one attempt to the next, or reach
// the caller, is behind a pointer.
type request struct {
	envelope.Message
	id string // the idempotency key

	// These fields are for deliveries: messages, routed commands, compensations and replies. Delete also sets the field
	// after.

	from   string      // the key of the sender
	after  string      // the ID of a request that must be applied first, if any
	routed bool        // It is the command of a route, whose ID gets a suffix if it is rejected.
	lease  relay.Lease // Until it expires, a log that lacks the ID proves that the delivery is new.
	epoch  uint64      // relay.Letter.Epoch

	// These fields are for a caller's command.

	link            *link     // nil unless SubmitAll has queued the request with others of its key
	expectedOffset  *int64    // the offset that the entry must get, or nil for any
	staged          *staging  // nil if and only if the request is not a caller's command
	waitingSince    time.Time // when the command began to wait for the store: see pressure.go
	waitedForOutbox bool      // The caller has been through waitForOutbox, so backpressure no longer applies.
}

// key and idempotencyKey give the ferry and the fold access to the request.
func (r request) key() string            { return r.To }
func (r request) idempotencyKey() string { return r.id }

// referencedIDs returns the IDs, other than r.id, that step looks up for r. The read must fetch their entries.
func (r request) referencedIDs() []string {
	var ids []string
	if r.routed {
		ids = append(ids, r.id+envelope.RejectedSuffix)
	}
	if r.after != "" {
		ids = append(ids, r.after)
	}
	if r.routed && r.after != "" {
		ids = append(ids, r.after+envelope.RejectedSuffix)
	}
	if r.isReply() && r.Cause.ID != "" {
		ids = append(ids, r.Cause.ID)
	}
	return r.link.appendReferencedID(ids)
}

// isReply reports whether r is the reply to a routed command or a timer.
func (r request) isReply() bool {
	return r.Command.Data == "" && strings.HasSuffix(r.id, envelope.ReplySuffix)
}

// isDelivery reports whether r brings a command or events from a service, rather than from a caller.
func (r request) isDelivery() bool {
	hasContent := r.Command.Data != "" || len(r.Compensation) > 0
	return hasContent && strings.HasPrefix(r.id, reservedPrefix)
}

// find returns the row with id, which is r.id or r.after. A routed command that was rejected is stored with a suffix on
// its ID, so for a routed command find tries that form too.
func (r request) find(log envelope.Log, id string) (envelope.Row, bool) {
	if r.routed {
		return envelope.FindRouted(log, id)
	}
	return log.Find(id)
}

// checkPreconditions returns an error if a caller's request may not be appended to log: an earlier request of its
// SubmitAll is missing, or the offset is not the expected one. It also updates r.link and r.staged, so each attempt
// must call it, even for a duplicate.
func (r request) checkPreconditions(log envelope.Log) error {
	if r.link != nil {
		inOrder := r.link.advance(log, r.id)
		if !inOrder {
			return ErrSkipped
		}
	}

	if r.expectedOffset == nil || *r.expectedOffset == log.Len {
		return nil
	}
	if *r.expectedOffset < committedLen(log) {
		// A committed entry already has the expected offset. So a write of this request from an earlier attempt can no
		// longer succeed, even if it is still on its way to the database.
		r.staged.mayBeWritten.Store(false)
	}
	return fmt.Errorf("%w: it is %d, not %d", ErrWrongOffset, log.Len, *r.expectedOffset)
}

// committedLen returns the length of log without the entries that the current attempt has appended.
func committedLen(log envelope.Log) int64 {
	return log.Len - int64(len(log.Added()))
}

// staging records what the fold's attempts have done with a caller's request. The goroutine of the batch writes it, and
// the goroutine of the caller reads it.
type staging struct {
	// mayBeWritten is set once an attempt has made an entry. That attempt's write may still reach the database after
	// decide has failed in a later attempt, so the caller's error must then say that the outcome is unknown.
	mayBeWritten atomic.Bool
	// offset and time identify the entry that the last attempt has made.
	offset, time atomic.Int64
}

// record notes that an attempt has made row, and is going to write it.
func (s *staging) record(row envelope.Row) {
	s.mayBeWritten.Store(true)
	s.offset.Store(row.Pos)
	s.time.Store(row.Entry.Time)
}

// isOwn reports whether this request has made row, rather than an earlier submission with the same ID.
// mayBeWritten cannot tell, because an attempt that skips its read also makes an entry for a duplicate.
func (s *staging) isOwn(row envelope.Row) bool {
	return s.offset.Load() == row.Pos && s.time.Load() == row.Entry.Time
}
