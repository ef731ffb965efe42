package s3

import (
	"context"
	"crypto/rand"
	"errors"
	mathrand "math/rand/v2"
	"slices"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/s3/internal/bucket"
	"github.com/goferry/goferry/backends/s3/internal/format"
	"github.com/goferry/goferry/schedule"
)

// maxAttempts bounds the writes of one update. Only one that keeps the fence can lose more than a few times.
const maxAttempts = 100

var (
	// errUnchanged ends an update that has nothing to write.
	errUnchanged = errors.New("unchanged")
	// errOvertaken ends an attempt whose condition was false.
	errOvertaken = errors.New("other writes of the key keep coming first, or a proxy changes its ETag")
)

// draft is the head that an attempt will write in place of base. It shares its slices with base, so a change must replace
// them and not modify them.
type draft struct {
	format.Head
	base *head

	// needsMarker asks for a new marker, which sets Marker.
	needsMarker bool
	// loose are the parts that the attempt has stored or replaced. Depending on its outcome, the key may not need them.
	loose []format.Part
}

func draftOn(base *head) *draft {
	d := &draft{Head: base.Head, base: base}
	d.Version++
	d.Stamp = rand.Text()[:12]
	if base.etag == "" {
		d.Life = rand.Text()[:16]
	}
	return d
}

// update is one change of a head. In the simple case it applies the change to the cached head, which the caller has just
// read, and writes the result on the condition of that ETag. Three things complicate that.
//
//   - The cached head may be out of date. So only a write that succeeds counts, and for any other answer the update reads
//     the head and applies the change again.
//   - An expiry writes the head without changing its fence. A commit that loses to one must not conflict. So after a false
//     condition too the change gets the new head, and compares the fence itself.
//   - A request whose reply is lost is sent again, and fails if the first copy has landed. So after a false condition the
//     update looks for its own write. If the head does not show that, the write may still have landed and been replaced,
//     and the outcome of any failure is unknown.
type update struct {
	objects
	change func(*draft) error

	latest *head // The newest head that the update has seen or written.
	sent   []sentHead
	loose  []loosePart
}

// sentHead is a write of the head that has failed.
type sentHead struct {
	*draft
	unsure bool // It may have landed, or may still land.
}

// updated is the result of an [update].
type updated struct {
	// head has the change. It may have later changes too.
	*head
	// unproved says that the change has found nothing left to do, after a write of its own that may have landed.
	unproved bool
}

// update applies change to the head. It may call change repeatedly.
func (o objects) update(ctx context.Context, change func(*draft) error) (updated, error) {
	u := &update{objects: o, change: change}
	err := u.run(ctx)
	u.discardLoose(ctx, u.latest, u.loose)

	inDoubt := slices.ContainsFunc(u.sent, func(sent sentHead) bool { return sent.unsure })
	switch {
	case err == nil:
		return updated{head: u.latest}, nil
	case errors.Is(err, errUnchanged):
		return updated{head: u.latest, unproved: inDoubt}, nil
	case inDoubt:
		return updated{}, unknown(err)
	}
	return updated{}, err
}

func (u *update) run(ctx context.Context) error {
	u.latest = u.heads.get(u.names.Head())
	if u.latest != nil {
		err := u.attempt(ctx)
		if err == nil || isOutage(err) {
			return err
		}
	}

	var lacking *head
	for range maxAttempts {
		landed, err := u.reload(ctx)
		if landed || err != nil {
			return err
		}

		began := time.Now()
		err = u.attempt(ctx)

		switch {
		case errors.Is(err, errMissing) && !u.latest.hasPartsOf(lacking): // See reading.
			lacking = u.latest
		case errors.Is(err, errOvertaken):
			// Two updates that keep their fences would otherwise collide in step. The next read fails if ctx has ended.
			_ = schedule.Sleep(ctx, mathrand.N(time.Since(began)+time.Millisecond))
		default:
			return err
		}
	}
	return bucket.Refused(errOvertaken)
}

// reload reads the head, and reports whether that proves a write of u to have landed.
func (u *update) reload(ctx context.Context) (landed bool, err error) {
	h, err := u.load(ctx)
	if err != nil {
		return false, err
	}
	u.latest = h

	for _, sent := range u.sent {
		hasNewFence := sent.Fence != 0 && sent.Fence != sent.base.Fence
		if h.Stamp == sent.Stamp || hasNewFence && h.Fence == sent.Fence {
			u.removeClearedMarker(ctx, sent.draft)
			return true, nil
		}
	}

	// An unchanged fence proves that a commit has not landed, unless that fence is zero. The key may have been created
	// and deleted since, and the commit must not create it a second time.
	for _, sent := range u.sent {
		createsRecord := sent.base.Fence == 0 && sent.Fence != 0
		if sent.unsure && createsRecord && h.etag != sent.base.etag {
			return false, &backends.Error{Class: backends.ErrUnknown, Err: errWrittenSince}
		}
	}
	return false, nil
}

// attempt applies the change to the latest head, and writes the result.
func (u *update) attempt(ctx context.Context) error {
	d := draftOn(u.latest)
	err := u.change(d)
	for _, p := range d.loose {
		u.loose = append(u.loose, loosePart{life: d.Life, Part: p})
	}
	if err != nil {
		return err
	}

	if d.needsMarker && d.base.etag == "" {
		// A marker is dead if its head is absent, so a new key first gets an empty one. Nothing depends on whether that lands.
		_, err := u.write(ctx, draftOn(d.base))
		if err != nil {
			return err
		}
		return u.attempt(ctx)
	}

	if d.needsMarker {
		d.Marker = d.base.Version
		err := u.bucket.Create(ctx, u.names.Marker(d.base.origin()), nil)
		if err != nil {
			return err
		}
	}

	unsure, err := u.write(ctx, d)
	if err != nil {
		u.sent = append(u.sent, sentHead{d, unsure})
		return err
	}

	u.removeClearedMarker(ctx, d)
	return nil
}

// write replaces the base of d. If it succeeds, d is the latest head.
func (u *update) write(ctx context.Context, d *draft) (unsure bool, err error) {
	text := d.Encode()

	etag, unsure, err := u.bucket.Put(ctx, u.names.Head(), d.base.etag, text)
	if bucket.IsFalseCondition(err) {
		return unsure, errOvertaken
	}
	if err != nil {
		return unsure, err
	}

	u.latest = &head{Head: d.Head, etag: etag, writtenAt: time.Now()}
	u.remember(u.latest, len(text))
	return unsure, nil
}

// removeClearedMarker follows the write of d. If it fails, the next listing of pending keys removes the marker.
func (u *update) removeClearedMarker(ctx context.Context, d *draft) {
	if d.base.Marker != 0 && d.Marker == 0 {
		_ = u.bucket.Delete(ctx, u.names.Marker(format.Origin{Life: d.Life, Version: d.base.Marker}))
	}
}
