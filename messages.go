package goferry

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/service/relay"
)

// Message is a command from one key of a service to another: see [Definition].Messages. It is
// committed with the event that caused it, and then applied exactly once, in the background.
// Messages from one key to the same destination are applied in order.
//
// If decide fails with anything but a [Rejection], the message is retried until it succeeds. It holds
// back only the sender's later messages to the same destination, and counts as lag of the view
// "goferry:messages". While deliveries fall behind, [Service.Submit] delays the commands that send.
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

// outbox returns the view that delivers messages. A build that sends none must still deliver those
// of other builds. It does not register the view, which would add a checkpoint to every key.
func (s *Service[S, C, E]) outbox() envelope.View {
	view := s.router.Rejectable(s.couriers[0].View(), relay.Messages(s.submitLetters))
	if s.model.Messages == nil {
		view.Register = func(envelope.Store, context.Context) error { return nil }
		view.Pending = func(log envelope.Log) bool { // Projecting without a checkpoint would register it.
			mark, _ := log.Mark(envelope.MessagesView)
			return mark.Behind
		}
	}
	return view
}

// outgoing validates and encodes the messages of new events.
func (m *model[S, C, E]) outgoing(key string, events []E) ([]envelope.Message, error) {
	if m.Messages == nil {
		return nil, nil
	}
	var all []Message[C, E]
	for _, event := range events {
		all = append(all, m.Messages(key, event)...)
	}
	return convertAll(all, func(message Message[C, E]) (envelope.Message, error) {
		command, commandErr := m.commands.encodeMail(message.Command, messageLimit)
		compensation, eventsErr := m.events.encodeReplies(message.IfRejected)
		err := cmp.Or(checkKey("destination", message.To), commandErr, eventsErr)
		return envelope.Message{To: message.To, Command: command, Compensation: compensation}, err
	})
}

// submitLetters is the [relay.Submit] of the service. The letters share commits.
func (s *Service[S, C, E]) submitLetters(ctx context.Context, letters []relay.Letter) (applied int, err error) {
	requests := make([]request, len(letters))
	for i, letter := range letters {
		requests[i] = request{Message: letter.Message, id: letter.ID, from: letter.From, after: letter.After, routed: letter.Service != ""}
		requests[i].origin = origin{offset: letter.Offset, time: letter.Time}
	}
	metadataOf := func(r request) map[string]string { return decodeMetadata(r.Metadata) }
	err = traced(ctx, s.model.decode.tracer, envelope.MessagesView, requests, metadataOf, func(ctx context.Context) error {
		for applied < len(requests) {
			n, err := s.submitRun(ctx, requests[applied:], func(i int, out outcome, _ error) {
				letters[applied+i].Rejected = strings.HasSuffix(out.Result.row.ID, envelope.RejectedSuffix)
			})
			applied += n
			if late, ok := errors.AsType[lateError](err); ok {
				err = s.confirmPending(ctx, requests[applied:], late)
			}
			// There may be more of them than the queue holds.
			if err != nil && (n == 0 || !errors.Is(err, ferry.ErrOverloaded)) {
				return err
			}
		}
		return nil
	})
	return applied, err
}
