package erase

import (
	"context"
	"fmt"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/stuck"
)

// CheckDelete fails with [backends.ErrHeldUp] if deleting log would lose an entry that a view needs,
// a message, or a compensation that is on its way back.
//
// The answer still holds at a commit with the fence of log. Once the key's messages are delivered, each
// compensation is in the log of the receiver that rejected the message. That log stays pending until the
// compensation has been written to the key, and such a write changes the key's fence.
func (k Key) CheckDelete(ctx context.Context, log envelope.Log) error {
	if _, holdsTimers := log.Mark(envelope.TimersView); holdsTimers {
		return fmt.Errorf("%w: %s is a slot of timers, which its service deletes", backends.ErrInvalid, failure.Quote(k.Name))
	}
	if err := k.checkViews(log); err != nil {
		return err
	}
	if _, sendsMessages := log.Mark(envelope.MessagesView); !sendsMessages {
		return nil
	}

	// Only a receiver of the key's messages can return a compensation.
	receivers := map[string]bool{}
	found := int64(0)
	for row, err := range k.Store.Entries(ctx, k.Name, log.First, log.Len) {
		if err != nil {
			return err
		}
		found++
		for _, m := range row.Entry.Messages {
			receivers[m.To] = true
		}
	}

	// The receivers of trimmed entries are unknown, so then every key is checked. A trim changes no fence, and
	// may also have removed entries since log was read.
	trimmed := log.First > log.State.Start || found < log.Len-log.First
	if !trimmed && len(receivers) == 0 {
		return nil
	}

	mayCompensate := func(from string) bool { return trimmed || receivers[from] }
	isUnappliedCompensation := func(c stuck.Command) (bool, error) {
		if c.Command.Data != "" { // A compensation has no command.
			return false, nil
		}
		own, err := k.Read(ctx, c.ID)
		return len(own.Own()) == 0, err
	}
	return k.checkIncoming(ctx, mayCompensate, isUnappliedCompensation)
}

// CheckPurge fails unless log is deleted, every view has projected the tombstone, and no key of the service can
// deliver a message to it again. Routes and timers may be in other namespaces, so the caller checks those.
func (k Key) CheckPurge(ctx context.Context, log envelope.Log) error {
	if err := k.checkPurgeable(log); err != nil {
		return err
	}
	return checkNoMessages(ctx, []Key{k})[0]
}

// checkPurgeable fails unless log is deleted, and every view has projected the tombstone.
func (k Key) checkPurgeable(log envelope.Log) error {
	if !log.State.Deleted {
		return fmt.Errorf("%w: %s must be deleted first", backends.ErrInvalid, failure.Quote(k.Name))
	}
	return k.checkViews(log)
}

// CheckDrop fails for the views that deliver the messages and timers of every build.
func CheckDrop(view string) error {
	if view == envelope.MessagesView || view == envelope.TimersView {
		return fmt.Errorf("%w: %q cannot be dropped: commands would be lost", backends.ErrInvalid, view)
	}
	return nil
}

// checkViews fails with [backends.ErrHeldUp] if any view of log is pending.
func (k Key) checkViews(log envelope.Log) error {
	for _, mark := range log.Marks {
		if mark.Behind {
			return k.heldUp("%q is pending at offset %d", mark.View, mark.Shown)
		}
	}
	return nil
}

// checkIncoming fails with [backends.ErrHeldUp] if a sender's checkpoint has not yet passed a message for k. It
// looks only at the senders that includeSender accepts, and at the messages for which blocks returns true.
func (k Key) checkIncoming(ctx context.Context, includeSender func(from string) bool, blocks func(stuck.Command) (bool, error)) error {
	return eachPendingMessage(ctx, k.Store, includeSender, func(c stuck.Command) error {
		if c.To != k.Name {
			return nil
		}
		if blocked, err := blocks(c); err != nil || !blocked {
			return err
		}
		return k.heldUpBy(c)
	})
}

// eachPendingMessage visits the messages that their senders' checkpoints have not yet passed, until visit fails. It
// looks only at the senders that includeSender accepts.
func eachPendingMessage(
	ctx context.Context, store envelope.Store, includeSender func(from string) bool, visit func(stuck.Command) error,
) error {
	for from, err := range store.Behind(ctx, envelope.MessagesView) {
		if err == nil && includeSender(from) {
			err = stuck.Outbox{Store: store, View: envelope.MessagesView}.EachOf(ctx, from, visit)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// heldUpBy returns the error for a deletion that is rejected because the message c is pending.
func (k Key) heldUpBy(c stuck.Command) error {
	return k.heldUp("%q of %s has a message for the key at offset %d", c.View, failure.Quote(c.From), c.Offset)
}

// heldUp returns the error for a deletion that is rejected because work is pending.
func (k Key) heldUp(format string, args ...any) error {
	cause := fmt.Errorf("%w: %s", backends.ErrHeldUp, fmt.Sprintf(format, args...))
	return &backends.Error{Op: "delete", Key: k.Name, Class: backends.ErrRefused, Err: cause}
}
