package relay

import (
	"cmp"
	"context"
	"fmt"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/envelope"
)

// Letter is a message, a routed command or a reply on its way.
type Letter struct {
	envelope.Message
	ID, From string
	// After is the ID of a letter that must be applied first, if any.
	After string
	// Queue names the letters of a sender that are applied in order. The default is To.
	Queue string

	// Service is the destination of a routed command, and otherwise empty.
	Service string
	// IfAccepted and IfRejected are the events of the reply to a routed command.
	IfAccepted, IfRejected []envelope.Value
	// Rejected is set by [Submit].
	Rejected bool

	// Offset is that of the sending entry. The courier sets it and Lease.
	Offset int64
	Lease  Lease
}

// address is a key of a service.
type address struct{ service, key string }

func (l Letter) address() address { return address{l.Service, l.To} }
func (l Letter) queue() string    { return cmp.Or(l.Queue, l.To) }

func (l Letter) failed(cause error) error {
	if l.Service == "" {
		return fmt.Errorf("message to %s: %w", failure.Quote(l.To), cause)
	}
	return fmt.Errorf("command from %s to %s of %q: %w", failure.Quote(l.From), failure.Quote(l.To), l.Service, cause)
}

// Submit applies letters from one key to one destination, in order. With an error, it says how many
// were applied.
type Submit func(ctx context.Context, letters []Letter) (applied int, err error)

// Mail is what a [Courier] delivers.
type Mail struct {
	// View is the name of the senders' checkpoint.
	View string
	// Letters returns those of a row, with the same IDs and queues on every call. After an error no
	// later row of key is delivered, because any queue could be affected.
	Letters func(key string, row envelope.Row) ([]Letter, error)
	// Submit gets the letters and their replies.
	Submit Submit
}

// Messages returns the mail of the messages that are stored in entries.
func Messages(submit Submit) Mail {
	return Mail{View: envelope.MessagesView, Submit: submit, Letters: func(key string, row envelope.Row) ([]Letter, error) {
		letters := make([]Letter, len(row.Entry.Messages))
		for n, message := range row.Entry.Messages {
			letters[n] = Letter{Message: message, ID: envelope.MessageID(key, row, n), From: key}
		}
		return letters, nil
	}}
}

// lettersOf returns the letters of the first n rows. With an error, the next row has failed.
func (m Mail) lettersOf(key string, rows []envelope.Row, lease Lease) (all []Letter, n int, _ error) {
	for n, row := range rows {
		letters, err := m.Letters(key, row)
		if err != nil {
			return all, n, err
		}
		for _, letter := range letters {
			letter.Offset, letter.Lease, letter.Metadata = row.Pos, lease, row.Entry.Metadata
			all = append(all, letter)
		}
	}
	return all, len(rows), nil
}

// parcelsOf returns the letters that are wanted, by queue and in order.
func parcelsOf(letters []Letter, wanted func(queue string, offset int64) bool) (parcels [][]Letter) {
	index := map[string]int{}
	for _, letter := range letters {
		queue := letter.queue()
		if !wanted(queue, letter.Offset) {
			continue
		}
		if i, ok := index[queue]; ok {
			letter.After = parcels[i][len(parcels[i])-1].ID
			parcels[i] = append(parcels[i], letter)
		} else {
			index[queue], parcels = len(parcels), append(parcels, []Letter{letter})
		}
	}
	return parcels
}

// WithReplies submits letters and then their replies, in order. done counts the letters before the
// first that lacks either.
func (submit Submit) WithReplies(ctx context.Context, letters []Letter) (done int, err error) {
	done, err = submit(ctx, letters)
	var replies []Letter
	var answers []int // the index of each reply's letter
	after := ""
	for i, l := range letters[:done] {
		events := l.IfAccepted
		if l.Rejected {
			events = l.IfRejected
		}
		if len(events) > 0 {
			answer := envelope.Message{To: l.From, Compensation: events, Cause: l.Cause, Metadata: l.Metadata}
			reply := Letter{Message: answer, ID: l.ID + envelope.ReplySuffix, From: l.To, After: after, Lease: l.Lease}
			replies, answers, after = append(replies, reply), append(answers, i), reply.ID
		}
	}
	if len(replies) > 0 {
		if n, err := submit(ctx, replies); err != nil {
			return answers[n], fmt.Errorf("append the reply: %w", err)
		}
	}
	return done, err
}
