package relay

import (
	"cmp"
	"context"
	"fmt"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/service/envelope"
)

// Letter is a message, a routed command or a reply on its way.
type Letter struct {
	envelope.Message
	// ID is the idempotency key under which the destination stores the letter, and From is the sending key.
	ID, From string
	// After is the ID of a letter that must be applied first, if any.
	After string
	// Queue groups the letters of a sender: those with the same Queue are applied in order. The default is To.
	Queue string
	// Epoch is the [envelope.Entry.Epoch] of a message's sending entry. It is zero if that entry was read from the store.
	// It is also zero for a routed command, because the epochs of two services cannot be compared.
	Epoch uint64

	// Service is the destination of a routed command, and otherwise empty.
	Service string
	// IfAccepted and IfRejected are the events of the reply to a routed command.
	IfAccepted, IfRejected []envelope.Value
	// Rejected reports that the destination has rejected the routed command. [Submit] sets it.
	Rejected bool

	// Offset is the offset of the sending entry. The courier sets Offset and Lease.
	Offset int64
	Lease  Lease
}

// address names a key of a service. The field service is empty for a message or a reply, because those stay within the
// service that sends them.
type address struct{ service, key string }

func (l Letter) address() address { return address{l.Service, l.To} }
func (l Letter) queue() string    { return cmp.Or(l.Queue, l.To) }

// wrapError adds the letter's destination to the cause of its failed delivery.
func (l Letter) wrapError(cause error) error {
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
	// Select returns those of rows whose letters are to be delivered, and must not modify rows. It is called after the
	// read of the checkpoint from which they are delivered. If it is nil, all rows are delivered.
	Select func(ctx context.Context, rows []envelope.Row) ([]envelope.Row, error)
	// Letters returns the letters that a row sends, with the same IDs and queues on every call. After an error no
	// later row of key is delivered, because any queue could be affected.
	Letters func(key string, row envelope.Row) ([]Letter, error)
	// Submit applies the letters at their destinations, and the replies to them at the sender.
	Submit Submit
}

// Messages returns the mail of the messages that are stored in entries.
func Messages(submit Submit) Mail {
	return Mail{View: envelope.MessagesView, Letters: messageLetters, Submit: submit}
}

// messageLetters returns a letter for each message that row stores.
func messageLetters(key string, row envelope.Row) ([]Letter, error) {
	letters := make([]Letter, len(row.Entry.Messages))
	for n, message := range row.Entry.Messages {
		letters[n] = Letter{Message: message, ID: envelope.MessageID(key, row, n), From: key, Epoch: row.Entry.Epoch}
	}
	return letters, nil
}

// lettersOf returns the letters of rows. Each gets its entry's offset and metadata, and the given lease, which limits
// how long its destination may apply it. If m.Letters fails for a row, lettersOf stops there. readable is the number of
// rows whose letters it returns.
func (m Mail) lettersOf(
	ctx context.Context, key string, rows []envelope.Row, lease Lease,
) (all []Letter, readable int, err error) {
	selected := rows
	if m.Select != nil {
		selected, err = m.Select(ctx, rows)
		if err != nil {
			return nil, 0, err
		}
	}

	for _, row := range selected {
		letters, err := m.Letters(key, row)
		if err != nil {
			return all, int(row.Pos - rows[0].Pos), err
		}

		for _, letter := range letters {
			letter.Offset = row.Pos
			letter.Lease = lease
			letter.Metadata = row.Entry.Metadata
			all = append(all, letter)
		}
	}
	return all, len(rows), nil
}

// A parcel holds the letters of one sending key that have the same Letter.Queue, in order. It is never empty, and is
// passed to [Submit] as a whole.
type parcel = []Letter

// parcelsOf groups the wanted letters by queue. It sets each letter's After to its predecessor in the parcel.
func parcelsOf(letters []Letter, wanted func(queue string, offset int64) bool) (parcels []parcel) {
	indexOfQueue := map[string]int{}
	for _, letter := range letters {
		queue := letter.queue()
		if !wanted(queue, letter.Offset) {
			continue
		}

		if i, ok := indexOfQueue[queue]; ok {
			letter.After = parcels[i][len(parcels[i])-1].ID
			parcels[i] = append(parcels[i], letter)
		} else {
			indexOfQueue[queue] = len(parcels)
			parcels = append(parcels, parcel{letter})
		}
	}
	return parcels
}

// WithReplies submits letters, and then the replies to the letters that were applied, in order. The result done is the
// number of leading letters that were applied together with their reply, if they have one.
func (submit Submit) WithReplies(ctx context.Context, letters []Letter) (done int, err error) {
	done, err = submit(ctx, letters)

	replies, letterIndex := repliesTo(letters[:done])
	if len(replies) > 0 {
		if applied, err := submit(ctx, replies); err != nil {
			return letterIndex[applied], fmt.Errorf("append the reply: %w", err)
		}
	}
	return done, err
}

// repliesTo returns the replies to applied letters, in order, and for each reply the index of its letter. A letter
// gets no reply if it has no events for its outcome.
func repliesTo(letters []Letter) (replies []Letter, letterIndex []int) {
	previousID := ""
	for i, l := range letters {
		events := l.IfAccepted
		if l.Rejected {
			events = l.IfRejected
		}
		if len(events) == 0 {
			continue
		}

		reply := Letter{
			Message: envelope.Message{To: l.From, Compensation: events, Cause: l.Cause, Metadata: l.Metadata},
			ID:      l.ID + envelope.ReplySuffix,
			From:    l.To,
			After:   previousID,
			Lease:   l.Lease,
		}
		replies = append(replies, reply)
		letterIndex = append(letterIndex, i)
		previousID = reply.ID
	}
	return replies, letterIndex
}
