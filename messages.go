package goferry

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/envelope"
)

// Message is a command from one key of a service to another: see [Definition].Messages. It is
// committed with the event that caused it, and then applied exactly once, in the background.
// Messages from one key to the same destination are applied in order.
//
// If decide fails with anything but a [Rejection], the message is retried until it succeeds. It may
// hold back the sender's later messages, and shows as lag of the view "goferry:messages".
type Message[C, E any] struct {
	// To is the destination key. If it is malformed, the sender's command fails with [ErrInvalid].
	To string
	// Command is decided against the state of To.
	Command C
	// IfRejected is the compensation, such as a refund: the events that are appended to the
	// sender's log if To rejects Command. They bypass decide, so they cannot be rejected.
	IfRejected []E

	_ struct{}
}

// messagesView is the name of the checkpoint that tracks the delivery of messages.
const messagesView = reserved + "messages"

// outbox returns the view that delivers messages. A build that sends none must still deliver those
// of other builds. It does not register the view, which would add a checkpoint to every key.
func (s *Service[S, C, E]) outbox() envelope.View {
	view := orderedView(messagesView, s.deliverMessages)
	if s.model.Messages == nil {
		view.Register = func(envelope.Store, context.Context) error { return nil }
		view.Pending = func(log envelope.Log) bool { // Projecting without a checkpoint would register it.
			mark, _ := log.Mark(messagesView)
			return mark.Behind
		}
	}
	return view
}

// outgoing validates and encodes the messages of new events. After the commit it would be too late
// to find that one cannot be delivered.
func (m *model[S, C, E]) outgoing(key string, events []E) ([]envelope.Message, error) {
	if m.Messages == nil {
		return nil, nil
	}
	var all []Message[C, E]
	for _, event := range events {
		all = append(all, m.Messages(key, event)...)
	}
	return convertAll(all, func(message Message[C, E]) (envelope.Message, error) {
		command, commandErr := m.commands.encode(message.Command)
		compensation, eventsErr := convertAll(message.IfRejected, m.events.encode)
		err := cmp.Or(checkKey("destination", message.To), commandErr, eventsErr)
		return envelope.Message{To: message.To, Command: command, Compensation: compensation}, err
	})
}

// messageID returns the idempotency key of a row's nth message. It is part of the stored format.
// The time distinguishes the logs of a key that was deleted and used again.
func messageID(key string, row envelope.Row, n int) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s\x00%s\x00%d\x00%d\x00%d", key, row.ID, row.Pos, row.Entry.Time, n))
	return fmt.Sprintf("%s%x", reserved, sum[:16])
}

// deliverMessages submits the messages of rows together, so that they share commits. It runs in a
// sweeper, and lanes never wait for it, so transfers in opposite directions cannot deadlock.
func (s *Service[S, C, E]) deliverMessages(ctx context.Context, key string, rows []envelope.Row) (done int, err error) {
	var requests []request
	var rowOf []int
	latest := map[string]string{} // by destination
	for i, row := range rows {
		for n, message := range row.Entry.Messages {
			r := request{Message: message, id: messageID(key, row, n), from: key, after: latest[message.To]}
			requests, rowOf, latest[r.To] = append(requests, r), append(rowOf, i), r.id
		}
	}
	for next := 0; next < len(requests); {
		applied, err := s.submitAll(ctx, requests[next:])
		next += applied
		// One entry may have more messages than the queue holds.
		if err != nil && (applied == 0 || !errors.Is(err, ferry.ErrOverloaded)) {
			return rowOf[next], fmt.Errorf("message to %s: %w", failure.Quote(requests[next].To), err)
		}
	}
	return len(rows), nil
}

// submitAll returns the number of requests before the first that failed.
func (s *Service[S, C, E]) submitAll(ctx context.Context, requests []request) (int, error) {
	outs, errs := s.lanes.SubmitAll(ctx, requests)
	for i, out := range outs {
		if err := cmp.Or(errs[i], out.Result.err); err != nil {
			return i, err
		}
	}
	return len(requests), nil
}
