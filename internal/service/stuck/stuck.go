// Package stuck inspects and rejects the messages that block a sender. It serves both goferry.Service
// and ferryctl, and decodes no user type: an undecodable value may be what blocks them.
package stuck

import (
	"context"
	"fmt"
	"time"
	"unicode/utf8"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/base/hint"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/schedule"
)

// Status is what the receiver's log says about a message.
type Status int

const (
	// Undelivered means that the receiver has no entry for the message.
	Undelivered Status = iota
	// Applied means that the receiver has accepted it.
	Applied
	// Rejected means that the receiver has rejected it, and returns any compensation.
	Rejected
	// Trimmed means that it was applied or rejected, and the receiver's entry is gone.
	Trimmed
)

// Message is a message of an entry.
type Message struct {
	envelope.Message
	Status Status
	id     string
}

// statusOf returns the status of a message, given the result of looking up its ID in the receiver's log.
func statusOf(row envelope.Row, found bool) Status {
	switch {
	case !found:
		return Undelivered
	case row.Trimmed:
		return Trimmed
	case row.Entry.Rejection != "":
		return Rejected
	}
	return Applied
}

// Entry identifies one entry in the log of a sender.
type Entry struct {
	Store  envelope.Store
	Key    string
	Offset int64
}

// View is the name of the checkpoint that a stuck message blocks.
const View = envelope.MessagesView

// EntryOf returns the Entry at offset in the log of key, for the service that is stored in engine. It reads nothing.
func EntryOf(engine durable.LogEngine, key string, offset int64) Entry {
	return Entry{Store: durable.NewLogWith(engine, envelope.Codecs()), Key: key, Offset: offset}
}

// Messages returns the messages of e, each with its current status.
func (e Entry) Messages(ctx context.Context) ([]Message, error) {
	row, err := e.row(ctx)
	if err != nil {
		return nil, err
	}

	messages := make([]Message, len(row.Entry.Messages))
	for n, m := range row.Entry.Messages {
		m.Metadata = row.Entry.Metadata
		id := envelope.MessageID(e.Key, row, n)
		receiver, err := e.Store.ReadFor(ctx, m.To, []string{id})
		if err != nil {
			return nil, err
		}
		messages[n] = Message{m, statusOf(receiver.Find(id)), id}
	}
	return messages, nil
}

// row reads e from the sender's log.
func (e Entry) row(ctx context.Context) (envelope.Row, error) {
	for row, err := range e.Store.Entries(ctx, e.Key, e.Offset, e.Offset+1) {
		return row, err
	}
	return envelope.Row{}, fmt.Errorf("%w: %s has no entry at offset %d", backends.ErrInvalid, failure.Quote(e.Key), e.Offset)
}

// Reject rejects the undelivered messages of e, which must be the entry that blocks its sender, and
// moves the sender's checkpoint past it. It returns all messages of e with their final status, and
// does the same when it is repeated.
//
// Each rejection is committed to the receiver's log under the ID of the message. A log holds an ID
// once, so either this or a concurrent delivery decides the message, and never both.
func (e Entry) Reject(ctx context.Context, reason string, retry schedule.Schedule) ([]Message, error) {
	if reason == "" || !utf8.ValidString(reason) {
		return nil, fmt.Errorf("%w: the reason is empty or not UTF-8", backends.ErrInvalid)
	}
	return schedule.RetryFailures[*backends.Error](ctx, retry, func(ctx context.Context) ([]Message, error) {
		return e.rejectOnce(ctx, reason)
	})
}

// rejectOnce is one attempt of [Entry.Reject].
func (e Entry) rejectOnce(ctx context.Context, reason string) ([]Message, error) {
	sender, err := e.Store.Read(ctx, e.Key)
	if err != nil {
		return nil, err
	}
	mark, _ := sender.Mark(envelope.MessagesView)

	messages, err := e.Messages(ctx)
	if err != nil {
		return nil, err
	}
	if err := e.checkRejectable(mark, messages); err != nil {
		return nil, err
	}

	// A failover may lose the sender's entry, whose messages must then not be compensated. The witness makes the
	// commits to the receivers fail in that case.
	ctx = hint.With(ctx, hint.Commit{}.Witnessed(hint.NewWitness(uint64(sender.Fence))))

	r := rejection{from: e.Key, reason: reason, version: sender.State.Version}
	write := r.fold().For(e.readReceiver).Provide(e.Store)
	for n, m := range messages {
		if m.Status != Undelivered {
			continue
		}
		statuses, err := write.Call(ctx, m.To, []Message{m})
		if err != nil {
			return nil, err
		}
		messages[n].Status = statuses[0]
	}

	// Advance the checkpoint here. A delivery could do so only if it can decode the state of every receiver.
	if mark.Shown == e.Offset {
		_, err = e.Store.Move(ctx, e.Key, mark, backends.Move{Shown: e.Offset + 1, Age: backends.KeepAge})
	}
	return messages, err
}

// RejectMessage rejects the message of e with this ID, unless its receiver has decided it. Pass a
// [hint.Witness] of the read of m in ctx.
func (e Entry) RejectMessage(ctx context.Context, id string, m envelope.Message, reason string) error {
	r := rejection{from: e.Key, reason: reason}
	write := r.fold().For(e.readReceiver).Provide(e.Store)

	_, err := write.Call(ctx, m.To, []Message{{Message: m, id: id}})
	return err
}

// readReceiver reads the log of a receiver, and then checks that the sender's checkpoint has not passed e. If it
// has, the result is a conflict: retention may since have forgotten the message's ID or removed either key, so a
// message that was applied could look undelivered.
func (e Entry) readReceiver(store envelope.Store, ctx context.Context, key string, ids []string) (envelope.Log, error) {
	receiver, err := store.ReadFor(ctx, key, ids)
	if err != nil {
		return receiver, err
	}

	sender, err := store.Read(ctx, e.Key)
	if mark, _ := sender.Mark(View); err == nil && (mark.Shown > e.Offset || !mark.Behind) {
		err = &backends.Error{Op: "read", Key: e.Key, Class: backends.ErrConflict}
	}
	return receiver, err
}

// checkRejectable keeps a mistyped offset from rejecting a healthy message, or one that is not next in order. It
// accepts two cases: e is the entry at which the sender's checkpoint is stalled, or the checkpoint has passed e and
// all its messages are decided, as when a rejection is repeated.
func (e Entry) checkRejectable(mark backends.Mark, messages []Message) error {
	blocking := mark.Shown == e.Offset && mark.Stall != ""
	if !blocking && (mark.Shown <= e.Offset || len(messages) == 0) {
		return e.notBlockingError(mark)
	}

	for _, m := range messages {
		switch {
		case m.Status != Undelivered:
			// The message is decided, and stays so.
		case !blocking:
			// The checkpoint has passed an undelivered message, so the entry was discarded.
			return e.notBlockingError(mark)
		case m.Command.Data == "":
			return fmt.Errorf("%w: the message to %s is a compensation, which cannot be rejected", backends.ErrInvalid, failure.Quote(m.To))
		}
	}
	return nil
}

func (e Entry) notBlockingError(mark backends.Mark) error {
	if mark.Stall == "" {
		return fmt.Errorf("%w: no message of %s is stuck", backends.ErrInvalid, failure.Quote(e.Key))
	}
	return fmt.Errorf("%w: the messages of %s are stuck at offset %d, not %d", backends.ErrInvalid, failure.Quote(e.Key), mark.Shown, e.Offset)
}

// rejection appends the rejections of one sender's messages to their receivers.
type rejection struct {
	from    string // the key of the sender
	reason  string
	version int // the state version for a receiver that has no log yet
}

// fold returns the write that commits the rejections. It retries without a backoff, because after a conflict the
// next read waits for its turn on a busy key, if the store has turns.
func (r rejection) fold() fold.FoldWrite[envelope.Store, *backends.Error, string, Message, string, envelope.Log, Status] {
	id := func(m Message) string { return m.id }
	return fold.New[*backends.Error](id, envelope.Store.Read, r.step, envelope.Store.Commit, schedule.Recurs(3))
}

// step appends the rejection of m to the receiver's log, unless the log already has the ID of m. It leaves the state
// as it is stored, because a rejection has no events.
func (r rejection) step(log envelope.Log, m Message) (envelope.Log, Status, bool) {
	if row, found := log.Find(m.id); found {
		return log, statusOf(row, found), false
	}

	head := log.State
	if log.Len == 0 {
		head = envelope.Head{Version: r.version, State: envelope.ZeroState}
	}
	entry := envelope.Rejected(time.Now().UnixMicro(), r.from, m.Message, r.reason)
	return log.Append(m.id, &entry, head), Rejected, true
}
