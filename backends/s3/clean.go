package s3

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/goferry/goferry/backends/s3/internal/bucket"
	"github.com/goferry/goferry/backends/s3/internal/format"
)

const (
	// emptyHeadsStay is longer than a signed request is valid. A delayed first write of a key therefore finds the head
	// present, and cannot bring back a record that has been deleted.
	emptyHeadsStay = time.Hour

	// probeName is the object on which Clean tries the condition of a DELETE.
	probeName = "probe"
)

// Clean erases what the store no longer needs, in all kinds, and returns how many objects it has removed. If erasure matters
// to you, run it daily, and after a Delete or an Expire that has failed. It also gives a pending key the marker by which
// sweepers find it, if that has been lost.
//
// A process that crashes between two requests can leave an object with rows that have since been deleted or expired. Clean
// erases those. A deleted key also leaves a small object with its name. Clean removes that after an hour, but only on a server
// that obeys the condition of a DELETE, as S3 does. It leaves the older versions in a versioned bucket, so give that a
// lifecycle rule.
//
// It is safe to interrupt Clean, and to run it in several processes, beside the writers. It lists all objects of the store,
// and reads each key. If a key is damaged or protected, the others go on, and the error names the first few.
func (d *DB) Clean(ctx context.Context) (removed int, err error) {
	c := &cleaning{obeysConditions: sync.OnceValues(func() (bool, error) { return d.obeysConditionsOfRemoval(ctx) })}
	err = c.run(ctx, d)

	err = errors.Join(append(c.failures, err)...)
	if err != nil {
		return c.removed, fmt.Errorf("s3: Clean: %w", err)
	}
	return c.removed, nil
}

// cleaning is one call of [DB.Clean].
type cleaning struct {
	obeysConditions func() (bool, error)

	mu       sync.Mutex
	removed  int     // guarded by mu
	failures []error // guarded by mu; of the keys that it has skipped
}

// maxReported bounds the failures in the error of Clean.
const maxReported = 5

// note counts the result of one key. It returns err if the other keys would fail too.
func (c *cleaning) note(removed int, err error) error {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.removed += removed

	// A policy may protect only some objects.
	concernsOneKey := bucket.IsUnreadable(err) || bucket.IsDenied(err)
	if !concernsOneKey {
		return err
	}
	if len(c.failures) < maxReported {
		c.failures = append(c.failures, err)
	}
	return nil
}

func (c *cleaning) run(ctx context.Context, d *DB) error {
	kinds, err := d.kindsWithObjects(ctx)
	if err != nil {
		return err
	}

	for _, kind := range kinds {
		if err := c.cleanKind(ctx, engine{d, format.FolderOf(kind)}); err != nil {
			return err
		}
	}
	return nil
}

func (c *cleaning) cleanKind(ctx context.Context, e engine) error {
	for _, folder := range []string{e.kind.Markers(), e.kind.Parts()} {
		err := e.db.bucket.Walk(ctx, folder, func(page []bucket.Listed) error {
			return bucket.Each(childrenByKey(page), func(children []format.Child) error {
				return c.note(e.named(children[0].Name).collect(ctx, children))
			})
		})
		if err != nil {
			return err
		}
	}

	return e.db.bucket.Walk(ctx, e.kind.Heads(), func(page []bucket.Listed) error {
		return bucket.Each(page, func(object bucket.Listed) error {
			_, isPlain := format.KeyOf(object.Name)
			if !isPlain && !format.IsHashed(object.Name) {
				return nil
			}
			return c.note(c.cleanHead(ctx, e.named(object.Name)))
		})
	})
}

// cleanHead finishes the deletion of a key, and gives a pending one its marker. It bypasses the cache, which would not tell
// the head's age by the server's clock, and would lose the heads of the busy keys.
func (c *cleaning) cleanHead(ctx context.Context, o objects) (removed int, err error) {
	h := new(head)
	object, err := o.bucket.Get(ctx, o.names.Head(), "", func(text []byte) (err error) {
		h.Head, err = format.DecodeHead(text)
		return err
	})
	if err != nil || object.ETag == "" {
		return 0, err
	}

	if h.Marker != 0 { // If the record has been settled meanwhile, the next listing removes the marker again.
		if err := o.bucket.Create(ctx, o.names.Marker(h.marker()), nil); err != nil {
			return 0, err
		}
	}

	if !h.IsEmpty() || object.Age <= emptyHeadsStay {
		return 0, nil
	}

	obeys, err := c.obeysConditions()
	if err != nil || !obeys {
		return 0, err
	}

	err = o.bucket.DeleteIfMatch(ctx, o.names.Head(), object.ETag)
	switch {
	case bucket.IsFalseCondition(err):
		return 0, nil
	case err != nil:
		return 0, err
	}
	return 1, nil
}

// obeysConditionsOfRemoval reports whether it is safe to remove a head. A delayed DELETE must not destroy the key's next
// head, and a delayed write of the removed head must not create it again.
func (d *DB) obeysConditionsOfRemoval(ctx context.Context) (bool, error) {
	if err := d.bucket.Create(ctx, probeName, []byte(format.Declaration)); err != nil {
		return false, err
	}

	err := d.bucket.DeleteIfMatch(ctx, probeName, wrongETag)
	switch status := bucket.Status(err); {
	case err == nil || status == http.StatusNotImplemented:
		return false, nil
	case status != http.StatusPreconditionFailed:
		return false, err
	}

	_, _, err = d.bucket.Put(ctx, absentName, wrongETag, nil)
	switch {
	case err == nil:
		return false, d.bucket.Delete(ctx, absentName)
	case !bucket.IsFalseCondition(err):
		return false, err
	}
	return true, nil
}
