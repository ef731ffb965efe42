package s3

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"

	"github.com/goferry/goferry/backends/s3/internal/bucket"
	"github.com/goferry/goferry/backends/s3/internal/format"
)

// errMissing says that a part lacks what a head needs of it. That is damage only if the head is still current: see [reading].
var errMissing = errors.New("it is missing or lacks rows, so duplicates cannot be found: see docs/s3.md#if-objects-are-missing")

// segment is what the object of a segment has for some head.
type segment struct {
	rows []format.Row // Those that are not gone.
	// hasGone says that the object also has rows that are gone.
	hasGone bool
	etag    string
}

func (o objects) readSegment(ctx context.Context, h *format.Head, p format.Part) (segment, error) {
	s, err := o.fetchSegment(ctx, h, p)
	if err == nil && (s.etag == "" || int64(len(s.rows)) != h.Gone.Left(p.Rows)) {
		return segment{}, o.bucket.Unreadable(o.names.Part(h.Life, p), errMissing)
	}
	return s, err
}

// fetchSegment also succeeds if the object is absent, or lacks rows.
func (o objects) fetchSegment(ctx context.Context, h *format.Head, p format.Part) (segment, error) {
	var rows []format.Row
	object, err := o.bucket.Get(ctx, o.names.Part(h.Life, p), "", func(text []byte) (err error) {
		rows, err = format.DecodeSegment(p, text)
		return err
	})
	if err != nil {
		return segment{}, err
	}

	stored := len(rows)
	rows = slices.DeleteFunc(rows, func(r format.Row) bool { return h.Gone.Has(r.Seq) || !p.Rows.Has(r.Seq) })
	return segment{rows: rows, hasGone: len(rows) < stored, etag: object.ETag}, nil
}

// cachedIndex is the index of a part, in the cache.
type cachedIndex struct {
	*format.Index
	// omitted are the rows of a segment that were gone when its index was made. It is of no use for a head that has one.
	omitted format.Gone
}

// indexesOf returns the index of each part. It makes no request for those in the cache.
func (o objects) indexesOf(ctx context.Context, h *format.Head, parts []format.Part) ([]*format.Index, error) {
	indexes := make([]*format.Index, len(parts))

	var uncached []int
	for i, p := range parts {
		cached := o.indexes.get(o.names.Part(h.Life, p))
		if cached.Index != nil && h.Gone.Covers(cached.omitted) {
			indexes[i] = cached.Index
		} else {
			uncached = append(uncached, i)
		}
	}

	return indexes, bucket.Each(uncached, func(i int) (err error) {
		indexes[i], err = o.readIndex(ctx, h, parts[i])
		if err == nil {
			o.rememberIndex(h, parts[i], indexes[i])
		}
		return err
	})
}

func (o objects) rememberIndex(h *format.Head, p format.Part, index *format.Index) {
	cached := cachedIndex{Index: index}
	if p.Level == 0 {
		cached.omitted = h.Gone.Within(p.Rows)
	}
	o.indexes.put(o.names.Part(h.Life, p), cached, index.Memory())
}

func (o objects) readIndex(ctx context.Context, h *format.Head, p format.Part) (index *format.Index, err error) {
	if p.Level == 0 {
		s, err := o.readSegment(ctx, h, p)
		return format.IndexOf(p, s.rows), err
	}

	name := o.names.Part(h.Life, p)
	object, err := o.bucket.Get(ctx, name, "", func(text []byte) (err error) {
		index, err = format.DecodeIndex(p, text)
		return err
	})
	if err == nil && object.ETag == "" {
		return nil, o.bucket.Unreadable(name, errMissing)
	}
	return index, err
}

// leavesOf returns the segments among parts, and what the indexes among them refer to, also if all its rows are gone.
// The segments are in their order.
func (o objects) leavesOf(ctx context.Context, h *format.Head, parts []format.Part) ([]format.Part, error) {
	// Levels never rise, so the indexes come first.
	joined := slices.IndexFunc(parts, isSegment)
	if joined < 0 {
		joined = len(parts)
	}

	indexes, err := o.indexesOf(ctx, h, parts[:joined])
	if err != nil {
		return nil, err
	}

	var leaves []format.Part
	for _, index := range indexes {
		leaves = append(leaves, index.Segments...)
		leaves = append(leaves, index.Replaced...)
	}
	return append(leaves, parts[joined:]...), nil
}

func isSegment(p format.Part) bool { return p.Level == 0 }
func isIndex(p format.Part) bool   { return p.Level > 0 }

// rowsIn returns the wanted rows of the segments and of the tail, in that order.
func (o objects) rowsIn(ctx context.Context, h *format.Head, segments []format.Part, wanted func(format.Row) bool) ([]format.Row, error) {
	bySegment, err := bucket.Map(segments, func(p format.Part) ([]format.Row, error) {
		s, err := o.readSegment(ctx, h, p)
		return slices.DeleteFunc(s.rows, func(r format.Row) bool { return !wanted(r) }), err
	})
	if err != nil {
		return nil, err
	}

	rows := slices.Concat(bySegment...)
	for _, r := range h.Tail {
		if wanted(r) {
			rows = append(rows, r)
		}
	}
	return rows, nil
}

// seal moves the tail of d to a new segment, and joins parts into an index where that completes a level.
func (o objects) seal(ctx context.Context, d *draft) error {
	sealed := d.newPart(0, format.Span{d.Tail[0].Seq, d.Tail[len(d.Tail)-1].Seq})
	err := o.bucket.Create(ctx, o.names.Part(d.Life, sealed), format.EncodeSegment(sealed, d.Tail))
	if err != nil {
		return err
	}

	o.rememberIndex(&d.Head, sealed, format.IndexOf(sealed, d.Tail))
	d.Parts = append(slices.Clip(d.Parts), sealed)
	d.Tail = nil

	for level := range format.MaxLevel {
		first := len(d.Parts) - format.FanOut
		if first < 0 || d.Parts[first].Level != level {
			break
		}

		index, err := o.join(ctx, d, d.Parts[first:])
		if err != nil {
			return err
		}
		d.Parts = append(slices.Clip(d.Parts[:first]), index)
	}
	return nil
}

// join stores the index that replaces parts, which are of one level.
func (o objects) join(ctx context.Context, d *draft, parts []format.Part) (format.Part, error) {
	indexes, err := o.indexesOf(ctx, &d.Head, parts)
	if err != nil {
		return format.Part{}, err
	}
	index := format.Join(indexes)

	first, last := parts[0], parts[len(parts)-1]
	if first.Level > 0 {
		index.Replaced = slices.Clone(parts)
	}

	joined := d.newPart(first.Level+1, format.Span{first.Rows[0], last.Rows[1]})
	err = o.bucket.Create(ctx, o.names.Part(d.Life, joined), index.Encode(joined))
	if err != nil {
		return format.Part{}, err
	}

	o.rememberIndex(&d.Head, joined, index)
	return joined, nil
}

// newPart returns a part that the attempt is about to store.
func (d *draft) newPart(level int, rows format.Span) format.Part {
	p := format.Part{Version: d.base.Version, ID: rand.Text()[:16], Level: level, Rows: rows}
	d.loose = append(d.loose, p)
	return p
}
