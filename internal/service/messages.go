package service

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/service/relay"
)

// Message is a goferry.Message.
type Message struct {
	To         string
	Command    any
	IfRejected []any
}

// outbox returns the view that delivers messages. A build that sends none must still deliver those
// of other builds. It does not register the view, which would add a checkpoint to every key.
func (s *Service) outbox() envelope.View {
	view := s.router.Rejectable(s.couriers[0].View(), relay.Messages(s.SubmitLetters))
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
func (m *Model) outgoing(key string, events []any) ([]envelope.Message, error) {
	if m.Messages == nil {
		return nil, nil
	}
	var all []Message
	for _, event := range events {
		all = append(all, m.Messages(key, event)...)
	}
	return convertAll(all, func(message Message) (envelope.Message, error) {
		command, commandErr := m.Commands.encodeMail(message.Command, messageLimit)
		compensation, eventsErr := m.Events.encodeReplies(message.IfRejected)
		err := cmp.Or(checkKey("destination", message.To), commandErr, eventsErr)
		return envelope.Message{To: message.To, Command: command, Compensation: compensation}, err
	})
}

// SubmitLetters is the [relay.Submit] of the service. The letters share commits.
func (s *Service) SubmitLetters(ctx context.Context, letters []relay.Letter) (applied int, err error) {
	requests := make([]request, len(letters))
	for i, letter := range letters {
		requests[i] = request{Message: letter.Message, id: letter.ID, from: letter.From, after: letter.After, routed: letter.Service != "", lease: letter.Lease}
	}
	metadataOf := func(r request) map[string]string { return DecodeMetadata(r.Metadata) }
	err = Traced(ctx, s.model, envelope.MessagesView, requests, metadataOf, func(ctx context.Context) error {
		for applied < len(requests) {
			n, err := s.submitRun(ctx, requests[applied:], func(i int, out outcome, _ error) {
				letters[applied+i].Rejected = strings.HasSuffix(out.Result.row.ID, envelope.RejectedSuffix)
			})
			applied += n
			// There may be more of them than the queue holds.
			if err != nil && (n == 0 || !errors.Is(err, ferry.ErrOverloaded)) {
				return err
			}
		}
		return nil
	})
	return applied, err
}
