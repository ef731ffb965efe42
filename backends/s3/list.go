package s3

import (
	"context"
	"slices"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/s3/internal/bucket"
	"github.com/goferry/goferry/backends/s3/internal/format"
)

// List implements [durable.Engine].
func (e engine) List(ctx context.Context, of durable.Listing, from string) (keys []string, next string, err error) {
	if of == durable.AllKeys {
		return e.ListKeys(ctx, from)
	}

	marked, next, err := e.listMarked(ctx, from)
	for _, m := range marked {
		if m.hasKey && m.parked == (of == durable.ParkedKeys) {
			keys = append(keys, m.key)
		}
	}
	return keys, next, err
}

// Lag implements [durable.Engine].
func (e engine) Lag(ctx context.Context) (lag backends.Lag, err error) {
	err = bucket.EachPage(func(from string) (string, error) {
		marked, next, err := e.listMarked(ctx, from)

		for _, m := range marked {
			if m.parked {
				lag.Parked++
			} else {
				lag.Pending++
				lag.Age = max(lag.Age, time.Since(m.since))
			}
		}
		return next, err
	})
	if err != nil {
		return backends.Lag{}, err
	}
	return lag, nil
}

// ListKeys implements rowstore.Surveyor. Only its last page can be empty, even if a thousand keys in a row are deleted.
func (e engine) ListKeys(ctx context.Context, from string) (keys []string, next string, err error) {
	for {
		keys, from, err = e.listHeads(ctx, from)
		if len(keys) > 0 || from == "" {
			return keys, from, err
		}
	}
}

// listHeads returns the keys of one page of heads. It reads only those whose names or sizes do not tell enough.
func (e engine) listHeads(ctx context.Context, from string) (keys []string, next string, err error) {
	page, next, err := e.db.bucket.List(ctx, e.kind.Heads(), from)
	if err != nil {
		return nil, "", err
	}

	found, err := bucket.Map(page, func(object bucket.Listed) ([]string, error) {
		key, isPlain := format.KeyOf(object.Name)
		switch {
		case isPlain && format.SizeShowsRecord(object.Size):
			return []string{key}, nil
		case !isPlain && !format.IsHashed(object.Name):
			return nil, nil
		}

		h, err := e.named(object.Name).load(ctx)
		switch {
		case isPlain && bucket.IsUnreadable(err): // Its Read will say so, and the other keys go on.
			return []string{key}, nil
		case err != nil || h.Fence == 0:
			return nil, err
		}
		return []string{h.Key}, nil
	})
	if err != nil {
		return nil, "", err
	}
	return slices.Concat(found...), next, nil
}

// markedKey is a key whose record is pending or parked.
type markedKey struct {
	key    string
	hasKey bool // It is false if the name is a hash, and the head is unreadable.
	parked bool
	since  time.Time
}

// listMarked returns the keys of one page of markers. A marker only says which head to read, because it is written before
// that head and removed after it.
func (e engine) listMarked(ctx context.Context, from string) (marked []markedKey, next string, err error) {
	page, next, err := e.db.bucket.List(ctx, e.kind.Markers(), from)
	if err != nil {
		return nil, "", err
	}

	found, err := bucket.Map(childrenByKey(page), func(markers []format.Child) ([]markedKey, error) {
		return e.named(markers[0].Name).checkMarkers(ctx, markers)
	})
	if err != nil {
		return nil, "", err
	}
	return slices.Concat(found...), next, nil
}

// checkMarkers returns the key if one of its listed markers is current. It removes the dead ones, or each would cost every
// listing a read.
func (o objects) checkMarkers(ctx context.Context, markers []format.Child) (marked []markedKey, err error) {
	h, err := o.load(ctx)
	if bucket.IsUnreadable(err) { // Its Read will say so, and the other keys go on.
		key, isPlain := format.KeyOf(o.names.Name)
		return []markedKey{{key: key, hasKey: isPlain, since: time.Now()}}, nil
	}
	if err != nil {
		return nil, err
	}

	for _, marker := range markers {
		switch {
		case marker.Origin == h.marker():
			marked = []markedKey{{key: h.Key, hasKey: true, parked: h.Parked, since: time.UnixMilli(h.Since)}}
		case h.Outlives(marker.Origin):
			_ = o.bucket.Delete(ctx, o.names.Marker(marker.Origin)) // A role that only reads may list too.
		}
	}
	return marked, nil
}

// childrenByKey groups a page of markers or of parts.
func childrenByKey(page []bucket.Listed) (groups [][]format.Child) {
	positions := map[string]int{}

	for _, object := range page {
		child, ok := format.ChildOf(object.Name)
		if !ok {
			continue
		}

		position, known := positions[child.Name]
		if !known {
			position = len(groups)
			positions[child.Name] = position
			groups = append(groups, nil)
		}
		groups[position] = append(groups[position], child)
	}
	return groups
}
