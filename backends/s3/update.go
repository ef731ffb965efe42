package s3

import (
	"context"
	"crypto/rand"
	"errors"
	mathrand "math/rand/v2"
	"slices"
	"time"

	"github.com/goferry/goferry/backends/s3/internal/bucket"
	"github.com/goferry/goferry/backends/s3/internal/format"
	"github.com/goferry/goferry/schedule"
)

const (
	// maxAttempts bounds the writes of one update. Only one that keeps the fence can lose more than a few times.
	maxAttempts = 100
	// rememberedStamps is how many writes a head has the stamps of. A busy key on S3 takes over three seconds for them.
	rememberedStamps = 32
)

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
	// loose are the parts that the attempt has stored. The key does not need them unless it lands.
	loose []format.Part
}

func draftOn(base *head) *draft {
	d := &draft{Head: base.Head, base: base}
	d.Version++
	d.Stamps = append([]string{rand.Text()[:12]}, base.Stamps[:min(len(base.Stamps), rememberedStamps-1)]...)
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
//   - A request whose reply is lost is sent again, by us or by a proxy, and fails if the first copy has landed. So after a
//     false condition the update looks for its stamp in the head. If the head no longer has the stamps of that time, the
//     outcome of any failure is unknown.
type update struct {
	objects
	change func(*draft) error

	latest *head // The newest head that the update has seen or written.
	landed *head // The head that it has written, or nil.
	sent   []sentHead
	loose  []loosePart
}

// sentHead is a write of the head that has failed.
type sentHead struct {
	*draft
	unsure  bool // See [bucket.Bucket.Put].
	inDoubt bool // It may have landed, or may still land.
}

// updated is the result of an [update].
type updated struct {
	// head is the one that the update has written, or else the one that needed no change.
	*head
	// unproved says that the change has found nothing left to do, after a write of its own that may have landed.
	unproved bool
}

// update applies change to the head. It may call change repeatedly.
func (o objects) update(ctx context.Context, change func(*draft) error) (updated, error) {
	u := &update{objects: o, change: change}
	err := u.run(ctx)
	u.discardLoose(ctx, u.latest, u.loose)

	inDoubt := slices.ContainsFunc(u.sent, func(sent sentHead) bool { return sent.inDoubt })
	switch {
	case err == nil:
		return updated{head: u.landed}, nil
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
		err := u.reload(ctx)
		if err != nil || u.landed != nil {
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

// reload reads the head, and learns from it what has become of the failed writes.
func (u *update) reload(ctx context.Context) error {
	h, err := u.load(ctx)
	if err != nil {
		return err
	}
	u.latest = h

	for i := range u.sent {
		sent := &u.sent[i]

		switch {
		case slices.Contains(h.Stamps, sent.Stamp()):
			u.noteLanded(ctx, sent.draft, &head{Head: sent.Head})
			return nil
		case h.Stamp() == sent.base.Stamp(): // It has not landed, but a delayed copy still can.
			sent.inDoubt = sent.unsure
		case h.hasStampsSince(sent.base):
			sent.inDoubt = false
		case sent.base.Fence == 0 && sent.Fence != 0:
			// The key may have been created and deleted since. Its fence is then zero again, and would allow a second creation.
			sent.inDoubt = true
			return conflict()
		default:
			sent.inDoubt = true
		}
	}
	return nil
}

// hasStampsSince reports whether h has the stamps of all writes after earlier.
func (h *head) hasStampsSince(earlier *head) bool {
	if earlier.etag == "" {
		return uint64(len(h.Stamps)) == h.Version
	}
	return slices.Contains(h.Stamps, earlier.Stamp())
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
		// A marker has the life of its head, so a new key first gets an empty one. Nothing depends on whether that lands.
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
		u.sent = append(u.sent, sentHead{draft: d, unsure: unsure, inDoubt: unsure || errors.Is(err, errOvertaken)})
		return err
	}

	u.noteLanded(ctx, d, u.latest)
	return nil
}

// write replaces the base of d. If it succeeds, d is the latest head.
func (u *update) write(ctx context.Context, d *draft) (unsure bool, err error) {
	text := d.Encode()

	written, unsure, err := u.bucket.Put(ctx, u.names.Head(), d.base.etag, text)
	if bucket.IsFalseCondition(err) {
		return unsure, errOvertaken
	}
	if err != nil {
		return unsure, err
	}

	u.latest = &head{Head: d.Head, etag: written.ETag, writtenAt: time.Now()}
	if !written.Expires { // Otherwise the next read must get the header, which a reply of "not modified" lacks.
		u.remember(u.latest, len(text))
	}
	return unsure, nil
}

// noteLanded ends the update, whose draft d has become h.
func (u *update) noteLanded(ctx context.Context, d *draft, h *head) {
	u.landed = h

	if d.base.Marker != 0 && d.Marker == 0 {
		_ = u.bucket.Delete(ctx, u.names.Marker(d.base.marker())) // If that fails, the next listing removes the marker.
	}
}
