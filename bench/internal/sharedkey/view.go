package sharedkey

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
)

var errViewDown = &backends.Error{Op: "project", Class: backends.ErrRefused, Err: errors.New("the view is down")}

// The ways in which a view can be out of order.
const (
	viewFails = "fails" // It refuses each write, after the usual time.
	viewHangs = "hangs" // A write returns only when its context ends.
)

// outage is a period in which the view is out of order. The zero value is none.
type outage struct {
	fault       string
	from, until time.Time
}

// currentFault returns the fault of a write that starts now, or "" if it has none.
func (o outage) currentFault() string {
	now := time.Now()
	if now.Before(o.from) || now.After(o.until) {
		return ""
	}
	return o.fault
}

// view is the copy of the count that a WholeRecord keeps. The count only grows, so it is also the view's version and ETag.
type view struct {
	count       int
	committedAt []time.Time   // For each input that the view lacks, oldest first.
	longestLag  time.Duration // From an input's commit until the view had it.
}

// noteCommit is called when so many inputs have been committed.
func (v *view) noteCommit(inputs int) {
	for range inputs {
		v.committedAt = append(v.committedAt, time.Now())
	}
}

func (v *view) advanceTo(count int) {
	if count == v.count {
		return
	}

	v.longestLag = max(v.longestLag, time.Since(v.committedAt[0]))
	v.committedAt = v.committedAt[count-v.count:]
	v.count = count
}

// projectAtomically writes the view and clears the marker in one request. Any commit since that of r makes it conflict.
func (c *client) projectAtomically(ctx context.Context, _ string, r record) error {
	return c.sendToView(ctx, c.viewTime, func(s *store) error {
		if r.token != s.token {
			return errConflict
		}

		s.view.advanceTo(r.count)
		s.pending = false
		return nil
	})
}

// projectSecondObject follows docs/own-store.md, "If the view is a second object". Clearing the marker changes the record's
// token, so it can make another process's commit conflict.
func (c *client) projectSecondObject(ctx context.Context, key string, r record) error {
	err := c.writeViewIfBehind(ctx, r)
	for failure.IsConflict(err) {
		err = c.writeViewIfBehind(ctx, r)
	}
	if err != nil {
		return err
	}

	_, err = c.Swap(ctx, key, r.token, encodeCount(r.count), false)
	if failure.IsConflict(err) {
		return nil // The view has r, and the marker belongs to a later commit.
	}
	return err
}

// writeViewIfBehind reads the view, and writes it on the condition that it has not changed since.
func (c *client) writeViewIfBehind(ctx context.Context, r record) error {
	var seen int
	err := c.send(ctx, func(s *store) error {
		seen = s.view.count
		return nil
	})
	if err != nil || seen >= r.count {
		return err
	}

	writeTime := c.viewTime - 2*c.roundTrip // The read and the marker take the rest.
	return c.sendToView(ctx, writeTime, func(s *store) error {
		if s.view.count != seen {
			return errConflict
		}

		s.view.advanceTo(r.count)
		return nil
	})
}

// sendToView makes a request that takes this time on average, and that the view's outage affects.
func (c *client) sendToView(ctx context.Context, mean time.Duration, apply func(*store) error) error {
	switch c.store.outage.currentFault() {
	case viewFails:
		apply = func(*store) error { return errViewDown }
	case viewHangs:
		<-ctx.Done()
		return ctx.Err()
	}
	return c.sendTaking(ctx, mean, apply)
}

// viewHas reports whether the view includes the input with this row.
func (s *store) viewHas(row int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	return row < s.view.count
}

func (s *store) longestViewLag() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.view.longestLag
}

// checkView fails unless the view has the final state.
func (s *store) checkView() error {
	s.mu.Lock()
	defer s.mu.Unlock()

	if view := encodeCount(s.view.count); !bytes.Equal(view, s.body) {
		return fmt.Errorf("the view is %s, but the state is %s", view, s.body)
	}
	return nil
}
