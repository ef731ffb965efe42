package s3

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/goferry/goferry/backends/s3/internal/bucket"
	"github.com/goferry/goferry/backends/s3/internal/format"
)

// This file erases what the head of a key no longer needs. A row never comes back, and an object can be adopted only by a
// write that replaces its origin. So what is dead for one head is dead for all later ones, and no clock decides that.

// notErased returns the error of a write that has taken effect, but whose erasure has failed with err. It is nil if err is.
func notErased(done string, err error) error {
	if err == nil {
		return nil
	}
	return unknown(fmt.Errorf("%s, but the bucket keeps copies until Clean succeeds: %w", done, causeOf(err)))
}

// erasePart removes from the object of p the rows that are gone from h. An index stays whole until all its rows are gone.
func (o objects) erasePart(ctx context.Context, h *format.Head, p format.Part) (err error) {
	name := o.names.Part(h.Life, p)

	left := h.Gone.Left(p.Rows)
	if left == 0 {
		return o.bucket.Delete(ctx, name)
	}
	if left == p.Rows.Len() || p.Level > 0 {
		return nil
	}

	for range bucket.MaxInterferences {
		var s segment
		s, err = o.readSegment(ctx, h, p)
		if errors.Is(err, errMissing) { // A later removal has erased these rows with its own.
			return nil
		}
		if err != nil || !s.hasGone {
			return err
		}

		// An earlier removal may come between, and leave these rows.
		_, _, err = o.bucket.Put(ctx, name, s.etag, format.EncodeSegment(p, s.rows))
		if !bucket.IsFalseCondition(err) {
			return err
		}
	}
	return err
}

// neededParts returns the parts of h and their leaves, by ID, if they have a row that is not gone.
func (o objects) neededParts(ctx context.Context, h *head) (map[string]format.Part, error) {
	leaves, err := o.leavesOf(ctx, &h.Head, h.Parts)
	if err != nil {
		return nil, err
	}

	needed := map[string]format.Part{}
	for _, p := range slices.Concat(h.Parts, leaves) {
		if h.Gone.Left(p.Rows) > 0 {
			needed[p.ID] = p
		}
	}
	return needed, nil
}

// loosePart is a part that an update has stored.
type loosePart struct {
	life string
	format.Part
}

// discardLoose removes those of parts that are dead for h. A writer that has lost to a deletion or an expiry would
// otherwise leave a segment with the removed rows. If it fails, they stay until [DB.Clean].
func (o objects) discardLoose(ctx context.Context, h *head, parts []loosePart) {
	parts = slices.DeleteFunc(parts, func(p loosePart) bool {
		isAdopted := slices.Contains(h.Parts, p.Part)
		return isAdopted || !h.Outlives(format.Origin{Life: p.life, Version: p.Version})
	})
	if len(parts) == 0 {
		return
	}

	needed, err := o.neededParts(ctx, h)
	if err != nil {
		return
	}

	_ = bucket.Each(parts, func(p loosePart) error {
		_, isNeeded := needed[p.ID]
		if isNeeded {
			return nil
		}
		return o.bucket.Delete(ctx, o.names.Part(p.life, p.Part))
	})
}

// collectParts lists the parts of the key, and erases what it does not need.
func (o objects) collectParts(ctx context.Context) error {
	return o.bucket.Walk(ctx, o.names.Parts(), func(page []bucket.Listed) error {
		var children []format.Child
		for _, object := range page {
			if child, ok := format.ChildOf(o.names.Name + "/" + object.Name); ok {
				children = append(children, child)
			}
		}

		_, err := o.collect(ctx, children)
		return err
	})
}

// collect removes those of some markers and parts that the key does not need, and returns their number. It also erases the
// rows that are gone from the others. They must have been listed before the call, or the head could be older than they are.
func (o objects) collect(ctx context.Context, listed []format.Child) (removed int, err error) {
	if len(listed) == 0 {
		return 0, nil
	}

	h, needed, err := reading(ctx, o, func(h *head) (map[string]format.Part, error) { return o.neededParts(ctx, h) })
	if err != nil {
		return 0, err
	}

	// Only a write proves that a life has ended. S3 can call a head absent just after versioning is enabled, and all its
	// parts would then seem dead.
	isOfOtherLife := func(child format.Child) bool { return child.Origin.Life != h.Life }
	if slices.ContainsFunc(listed, isOfOtherLife) {
		written, err := o.update(ctx, func(*draft) error { return nil })
		if err != nil {
			return 0, err
		}

		h = written.head
		needed, err = o.neededParts(ctx, h)
		if err != nil {
			return 0, err
		}
	}

	var live []format.Part
	var dead []string
	var adoptable uint64 // The highest version of an unneeded object that a slow writer could still adopt.

	for _, child := range listed {
		part, isNeeded := needed[child.ID]

		switch {
		case isNeeded:
			live = append(live, part)
		case child.ID == "" && child.Origin == h.marker():
		case isOfOtherLife(child) || h.Outlives(child.Origin):
			dead = append(dead, o.names.Child(child))
		default:
			adoptable = max(adoptable, child.Origin.Version)
		}
	}

	if adoptable > 0 {
		if err := o.moveBeyond(ctx, format.Origin{Life: h.Life, Version: adoptable}); err != nil {
			return 0, err
		}
		return o.collect(ctx, listed)
	}

	if err := bucket.Each(dead, func(name string) error { return o.bucket.Delete(ctx, name) }); err != nil {
		return 0, err
	}
	return len(dead), bucket.Each(live, func(p format.Part) error { return o.erasePart(ctx, &h.Head, p) })
}

// moveBeyond writes the head, unchanged but for its version, unless it outlives origin already. A writer whose object has
// that origin must then store it again under another name. After a restore of the head, origin can be far ahead.
func (o objects) moveBeyond(ctx context.Context, origin format.Origin) error {
	_, err := o.update(ctx, func(d *draft) error {
		if d.Life != origin.Life || d.base.Outlives(origin) {
			return errUnchanged
		}

		d.Version = origin.Version + 1
		return nil
	})
	return err
}
