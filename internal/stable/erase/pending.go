package erase

import (
	"context"
	"fmt"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/stable/stuck"
)

// CheckDelete fails with [backends.ErrHeldUp] if deleting log would lose an entry that a view needs,
// a message, or a compensation that is on its way back.
//
// A commit with the fence of log makes the answer final. Once the key's messages are delivered, each
// compensation is in its receiver's log, which stays pending until the key has been written.
func (k Key) CheckDelete(ctx context.Context, log envelope.Log) error {
	if _, slot := log.Mark(envelope.TimersView); slot {
		return fmt.Errorf("%w: %s is a slot of timers, which its service deletes", backends.ErrInvalid, failure.Quote(k.Name))
	}
	if err := k.checkViews(log); err != nil {
		return err
	}
	if _, sends := log.Mark(envelope.MessagesView); !sends {
		return nil
	}
	receivers, found := map[string]bool{}, int64(0)
	for row, err := range k.Store.Entries(ctx, k.Name, log.First, log.Len) {
		if err != nil {
			return err
		}
		found++
		for _, m := range row.Entry.Messages {
			receivers[m.To] = true
		}
	}
	// A trim changes no fence, so it may have removed entries since log was read.
	trimmed := log.First > log.State.Start || found < log.Len-log.First
	if !trimmed && len(receivers) == 0 {
		return nil
	}
	return k.checkIncoming(ctx, func(from string) bool { return trimmed || receivers[from] }, func(c stuck.Command) (bool, error) {
		if c.Command.Data != "" {
			return false, nil
		}
		own, err := k.Read(ctx, c.ID)
		return len(own.Own()) == 0, err
	})
}

// CheckPurge fails unless log is deleted, every view knows that, and no key of the service can deliver
// a message to it again. Routes and timers may be in other namespaces, so the caller checks those.
func (k Key) CheckPurge(ctx context.Context, log envelope.Log) error {
	if !log.State.Deleted {
		return fmt.Errorf("%w: %s must be deleted first", backends.ErrInvalid, failure.Quote(k.Name))
	}
	if err := k.checkViews(log); err != nil {
		return err
	}
	return k.checkIncoming(ctx, func(string) bool { return true }, func(stuck.Command) (bool, error) { return true, nil })
}

// CheckDrop fails for the views that deliver the messages and timers of every build.
func CheckDrop(view string) error {
	if view == envelope.MessagesView || view == envelope.TimersView {
		return fmt.Errorf("%w: %q cannot be dropped: commands would be lost", backends.ErrInvalid, view)
	}
	return nil
}

func (k Key) checkViews(log envelope.Log) error {
	for _, mark := range log.Marks {
		if mark.Behind {
			return k.heldUp("%q is pending at offset %d", mark.View, mark.Shown)
		}
	}
	return nil
}

// checkIncoming fails if a message for k that blocks lies beyond the checkpoint of a wanted sender.
func (k Key) checkIncoming(ctx context.Context, wanted func(from string) bool, blocks func(stuck.Command) (bool, error)) error {
	check := func(c stuck.Command) error {
		if c.To != k.Name {
			return nil
		}
		if blocked, err := blocks(c); err != nil || !blocked {
			return err
		}
		return k.heldUp("%q of %s has a message for the key at offset %d", c.View, failure.Quote(c.From), c.Offset)
	}
	for from, err := range k.Store.Behind(ctx, envelope.MessagesView) {
		if err == nil && wanted(from) {
			err = stuck.Outbox{Store: k.Store, View: envelope.MessagesView}.EachOf(ctx, from, check)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (k Key) heldUp(format string, args ...any) error {
	cause := fmt.Errorf("%w: %s", backends.ErrHeldUp, fmt.Sprintf(format, args...))
	return &backends.Error{Op: "delete", Key: k.Name, Class: backends.ErrRefused, Err: cause}
}
