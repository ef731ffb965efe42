package s3

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"

	"github.com/sourcegraph/conc"

	"github.com/goferry/goferry/backends/s3/internal/bucket"
	"github.com/goferry/goferry/backends/s3/internal/format"
)

// create declares a new store, if the server passes the trials that would cost every Open too much. A server that fails
// one gets no store, so the next Open tries it again.
func (d *DB) create(ctx context.Context) error {
	if err := d.tryETags(ctx); err != nil {
		return err
	}
	if err := d.raceCreations(ctx); err != nil {
		return err
	}
	return d.bucket.Create(ctx, format.DeclarationName, []byte(format.Declaration))
}

// trialName returns a name that no other process uses, and a function that removes its object. If that fails, a few
// bytes stay.
func (d *DB) trialName(ctx context.Context) (name string, remove func()) {
	name = probeName + "-" + rand.Text()
	return name, func() { _ = d.bucket.Delete(ctx, name) }
}

// The contents of the object of [DB.tryETags]. They have one length, because some gateways make an ETag of a file's size
// and time.
const olderTrial, newerTrial = "one", "two"

// tryETags replaces an object, as a batch does. It fails only for what it has seen, and not if a read misses the object.
func (d *DB) tryETags(ctx context.Context) error {
	name, remove := d.trialName(ctx)
	if err := d.bucket.Create(ctx, name, []byte(olderTrial)); err != nil {
		return err
	}
	defer remove()

	before, _, err := d.readTrial(ctx, name)
	if err != nil || before == "" {
		return err
	}

	// Only a read tells whether this has landed, because a proxy may send it twice.
	refusal := d.bucket.Decide(ctx, name, before, []byte(newerTrial))
	if refusal != nil && !bucket.IsFalseCondition(refusal) {
		return refusal
	}

	after, content, err := d.readTrial(ctx, name)
	switch {
	case err != nil || after != before:
		return err
	case content == newerTrial:
		return fmt.Errorf("%w: an object keeps its ETag when it changes", ErrUnsafe)
	case bucket.Status(refusal) == http.StatusPreconditionFailed:
		return fmt.Errorf("the server, or a proxy, refuses its own ETag %.80s in the header If-Match", before)
	}
	return nil
}

var errAltered = errors.New("the server alters objects: if it does not know the SDK's checksums, set " +
	"AWS_REQUEST_CHECKSUM_CALCULATION=when_required")

func (d *DB) readTrial(ctx context.Context, name string) (etag, content string, err error) {
	object, err := d.bucket.Get(ctx, name, "", func(text []byte) error {
		content = string(text)
		if content != olderTrial && content != newerTrial {
			return errAltered
		}
		return nil
	})
	if bucket.IsUnreadable(err) {
		return "", "", errAltered
	}
	return object.ETag, content, err
}

// One race can miss an unsafe server, so there are many: see backends/s3/DESIGN.md#trying-the-server.
const creationRaces, racers = 32, 2

var errCreatedTwice = fmt.Errorf("%w: the server lets several writes with the header If-None-Match create one object, "+
	"as MinIO does if it has several server pools", ErrUnsafe)

// raceCreations fails only if the server acknowledges two creations of one object. No lost reply, resend or throttle can
// make a sound server do that.
func (d *DB) raceCreations(ctx context.Context) error {
	return bucket.Each(make([]struct{}, creationRaces), func(struct{}) error { return d.raceCreation(ctx) })
}

func (d *DB) raceCreation(ctx context.Context) error {
	name, remove := d.trialName(ctx)
	defer remove()

	var winners atomic.Int32
	var writes conc.WaitGroup
	for racer := range racers {
		// The contents differ, because a server may take the same write again for a resend.
		content := fmt.Append(nil, racer)

		writes.Go(func() {
			if d.bucket.TryCreate(ctx, name, content) {
				winners.Add(1)
			}
		})
	}
	writes.Wait()

	if winners.Load() > 1 {
		return errCreatedTwice
	}
	return nil
}
