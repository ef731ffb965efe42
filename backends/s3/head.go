package s3

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/s3/internal/format"
)

// head is a head that the bucket has had. It is shared, and so never modified.
type head struct {
	format.Head

	etag      string    // "" if the object is absent
	writtenAt time.Time // by this process's clock; up to a second off
}

func (h *head) origin() format.Origin { return format.Origin{Life: h.Life, Version: h.Version} }

// marker returns the origin of the marker that h needs. No object has that unless the record is pending or parked.
func (h *head) marker() format.Origin { return format.Origin{Life: h.Life, Version: h.Marker} }

func (h *head) record() durable.StoredRecord {
	if h.Fence == 0 {
		return durable.StoredRecord{}
	}
	return durable.StoredRecord{Fence: h.Fence, Behind: h.Marker != 0, Body: h.Body, Refusal: h.Refusal, Parked: h.Parked}
}

// errOtherKey is the damage of a server whose file system ignores case, or of an object that was copied to another name.
var errOtherKey = errors.New("it has the record of another key")

// load returns the current head. It always asks the server, which sends no content if the cache has that head.
func (o objects) load(ctx context.Context) (*head, error) {
	known := o.heads.get(o.names.Head())
	if known == nil {
		known = new(head)
	}

	loaded := new(head)
	object, err := o.bucket.Get(ctx, o.names.Head(), known.etag, func(text []byte) (err error) {
		loaded.Head, err = format.DecodeHead(text)
		return err
	})
	if err == nil && object.Expires { // The rule was hidden from Open, or has been added since.
		err = o.checkAnnounced(ctx)
	}

	switch {
	case err != nil:
		return nil, err
	case object.ETag == "":
		loaded = new(head)
	case object.ETag == known.etag:
		return known, nil
	case !loaded.IsEmpty() && format.NameOf(loaded.Key) != o.names.Name:
		return nil, o.bucket.Unreadable(o.names.Head(), errOtherKey)
	default:
		loaded.etag = object.ETag
		loaded.writtenAt = time.Now().Add(-object.Age)
	}

	o.remember(loaded, object.Size)
	return loaded, nil
}

// remember caches a head whose object has so many bytes. It may replace a later head, which only costs a request.
func (o objects) remember(h *head, size int) {
	const rowBytes = 96 // A decoded row, with the copy of its ID.
	o.heads.put(o.names.Head(), h, size+rowBytes*len(h.Tail))
}

// reading calls read with the current head, which it also returns.
//
// Between the read of the head and that of a part, an expiry can remove the part or some of its rows. That must not pass
// for "no duplicate". So reading then starts again, and only a part that the next head needs too is damage.
func reading[T any](ctx context.Context, o objects, read func(*head) (T, error)) (h *head, result T, err error) {
	var lacking *head
	for {
		h, err = o.load(ctx)
		if err != nil {
			return nil, result, err
		}

		result, err = read(h)
		if !errors.Is(err, errMissing) || h.hasPartsOf(lacking) {
			return h, result, err
		}
		lacking = h
	}
}

// hasPartsOf reports whether h needs the same rows of the same parts as other, which may be nil.
func (h *head) hasPartsOf(other *head) bool {
	return other != nil && h.Life == other.Life && slices.Equal(h.Gone, other.Gone) && slices.Equal(h.Parts, other.Parts)
}
