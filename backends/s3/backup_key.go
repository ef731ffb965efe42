package s3

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/goferry/goferry/backends/s3/internal/bucket"
	"github.com/goferry/goferry/backends/s3/internal/format"
	"github.com/goferry/goferry/failure"
)

// keyBackup copies one key. It reads the head, saves the parts of that head, and then saves the head itself.
//
// An expiry or a deletion can take rows from a part after the head was read. Those rows have then left the head too, so the
// backup saves what is left of the part, and reads the head again. A row never comes back, so what it has saved also serves
// that later head, and only new parts remain to be read. An expiry that never pauses therefore cannot hold it up.
type keyBackup struct {
	*backup
	objects

	isSaved   bool
	wasAbsent bool // The latest read has found no head.

	mu sync.Mutex
	// lacks has the name of each saved part, with the rows that it lacks. Guarded by mu.
	lacks map[string]format.Gone
}

// copy saves the key, unless it is saved, deleted or absent.
func (k *keyBackup) copy(ctx context.Context) error {
	if k.isSaved {
		return nil
	}

	h, _, err := reading(ctx, k.objects, func(h *head) (none struct{}, err error) { return none, k.copyParts(ctx, &h.Head) })
	if err != nil {
		return k.blame(h, err)
	}

	k.wasAbsent = h.etag == ""
	if h.IsEmpty() {
		return nil
	}

	if h.Marker != 0 { // The store's own marker may be gone by now, and has no content.
		if err := k.save(k.names.Marker(h.marker()), nil); err != nil {
			return err
		}
	}

	k.isSaved, k.lacks = true, nil
	return k.save(k.names.Head(), h.Encode())
}

// blame adds the key to err. Only its head tells a key whose name is a hash, so that name stands in if h is nil.
func (k *keyBackup) blame(h *head, err error) error {
	key, isPlain := format.KeyOf(k.names.Name)
	switch {
	case h != nil:
		key = h.Key
	case !isPlain:
		return fmt.Errorf("the key of the head %s: %w", k.names.Name, err)
	}
	return fmt.Errorf("key %s: %w", failure.Quote(key), err)
}

// copyParts fails with errMissing unless the saved parts then have all rows of h.
func (k *keyBackup) copyParts(ctx context.Context, h *format.Head) error {
	leaves, err := k.leavesOf(ctx, h, h.Parts)
	if err != nil {
		return err
	}

	// The oldest segments come first, because an expiry takes those. No read needs an index that a larger one has replaced.
	parts := slices.Concat(slices.DeleteFunc(leaves, isIndex), slices.DeleteFunc(slices.Clone(h.Parts), isSegment))
	parts = slices.DeleteFunc(parts, func(p format.Part) bool { return h.Gone.Left(p.Rows) == 0 })

	if err := bucket.Each(parts, func(p format.Part) error { return k.copyPart(ctx, h, p) }); err != nil {
		return err
	}

	for _, p := range parts {
		name := k.names.Part(h.Life, p)

		lacking, isSaved := k.savedPart(name)
		if !isSaved || !h.Gone.Covers(lacking) {
			return k.bucket.Unreadable(name, errMissing)
		}
	}
	return nil
}

// copyPart saves p without the rows that are gone from h, unless p is saved already, or an absent segment.
func (k *keyBackup) copyPart(ctx context.Context, h *format.Head, p format.Part) error {
	name := k.names.Part(h.Life, p)
	if _, isSaved := k.savedPart(name); isSaved {
		return nil
	}

	k.partSlots <- struct{}{}
	defer func() { <-k.partSlots }()

	if isIndex(p) {
		index, err := k.readIndex(ctx, h, p)
		if err != nil {
			return err
		}
		return k.savePart(name, index.Encode(p), nil)
	}

	s, err := k.fetchSegment(ctx, h, p)
	if err != nil || s.etag == "" {
		return err
	}
	return k.savePart(name, format.EncodeSegment(p, s.rows), gapsBetween(s.rows, p.Rows))
}

func (k *keyBackup) savePart(name string, content []byte, lacking format.Gone) error {
	if err := k.save(name, content); err != nil {
		return err
	}

	k.mu.Lock()
	defer k.mu.Unlock()

	k.lacks[name] = lacking
	return nil
}

func (k *keyBackup) savedPart(name string) (lacking format.Gone, isSaved bool) {
	k.mu.Lock()
	defer k.mu.Unlock()

	lacking, isSaved = k.lacks[name]
	return lacking, isSaved
}

// gapsBetween returns the numbers of span that none of rows has. The rows ascend.
func gapsBetween(rows []format.Row, span format.Span) format.Gone {
	var gaps []format.Span

	next := span[0]
	for _, r := range rows {
		gaps = append(gaps, format.Span{next, r.Seq - 1})
		next = r.Seq + 1
	}
	return format.Gone{{next, span[1]}}.With(gaps...)
}
