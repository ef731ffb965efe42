package s3

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/s3/internal/bucket"
	"github.com/goferry/goferry/backends/s3/internal/format"
	"github.com/goferry/goferry/failure"
)

// ErrUnsafe is the error of [Open] for a server on which the conditions of writes do not keep two writers apart, and for
// a bucket in which a lifecycle rule deletes the store's objects, or seems to have done so. It is also the permanent cause
// of a read of a key, if the server announces that it will delete that key's object.
var ErrUnsafe = failure.New("the bucket would lose inputs")

const (
	// wrongETag is well formed, and that of no object.
	wrongETag = `"00000000000000000000000000000000"`

	// absentName is an object that a server which obeys conditions never has.
	absentName = "absent"
)

// check fails unless the store is safe to use. It creates the store, unless existing is set.
func (d *DB) check(ctx context.Context, existing bool) error {
	// S3 calls an absent object forbidden unless the role may list the bucket. No new key could then be written.
	_, err := d.bucket.Get(ctx, absentName, "", ignoreContent)
	if err != nil {
		return explainDenial(err, "s3:GetObject and s3:ListBucket")
	}

	rules, err := d.bucket.Rules(ctx)
	if err != nil {
		return err
	}
	if rules.Expire {
		return d.expiresError(fmt.Sprintf("the lifecycle rule %.64q", rules.ID))
	}

	declaration, err := d.declaration(ctx, existing)
	if err != nil {
		return err
	}
	if declaration.Expires && !rules.OnlyOlder {
		return d.expiresError("a lifecycle rule")
	}

	err = d.checkConditions(ctx)
	if existing && bucket.IsDenied(err) { // The role only reads.
		return nil
	}
	return explainDenial(err, "s3:PutObject")
}

// checkAnnounced fails unless the rules show that an announced expiry concerns only older versions. Ceph announces that too.
// It believes them for a minute, because a rule counts in days.
func (d *DB) checkAnnounced(ctx context.Context) error {
	if time.Now().Unix() < d.harmlessUntil.Load() {
		return nil
	}

	rules, err := d.bucket.Rules(ctx)
	if err != nil {
		return err
	}
	if !rules.OnlyOlder {
		return &backends.Error{Class: backends.ErrRefused, Err: d.expiresError("a lifecycle rule")}
	}

	d.harmlessUntil.Store(time.Now().Add(time.Minute).Unix())
	return nil
}

func ignoreContent([]byte) error { return nil }

func explainDenial(err error, permissions string) error {
	if bucket.IsDenied(err) {
		return fmt.Errorf("check the credentials, and that they grant %s: %w", permissions, err)
	}
	return err
}

func (d *DB) expiresError(rule string) error {
	return fmt.Errorf("%w: %s deletes objects under %q, and a key that has lost its object starts again from nothing: "+
		"limit the rule to other prefixes", ErrUnsafe, rule, d.bucket.Prefix)
}

// declaration reads the object that declares the format, and first creates that if the store is new.
//
// It is written once and before all other objects, so a lifecycle rule deletes it first. Others without it are therefore
// the sign of a rule that the server does not show.
func (d *DB) declaration(ctx context.Context, existing bool) (bucket.Object, error) {
	read := func() (bucket.Object, error) {
		return d.bucket.Get(ctx, format.DeclarationName, "", format.CheckDeclaration)
	}

	declaration, err := read()
	if err != nil || declaration.ETag != "" {
		return declaration, err
	}

	isNew, err := d.bucket.IsEmpty(ctx, format.KindsFolder)
	if err != nil {
		return bucket.Object{}, explainDenial(err, "s3:ListBucket")
	}

	if isNew && existing {
		return bucket.Object{}, fmt.Errorf("there is no store under the prefix %q", d.bucket.Prefix)
	}
	if isNew {
		if err := d.create(ctx); err != nil {
			return bucket.Object{}, explainDenial(err, "s3:PutObject")
		}
	}

	// If there are other objects, another process may just have created the store.
	declaration, err = read()
	if err == nil && declaration.ETag == "" {
		err = fmt.Errorf("%w: the object %q is gone, so keys may be missing too, as after a lifecycle rule, an unfinished backup "+
			"or an unfinished restore: see docs/s3.md#if-objects-are-missing", ErrUnsafe, d.bucket.Prefix+format.DeclarationName)
	}
	return declaration, err
}

// checkConditions sends writes whose conditions are false. They have the stored bytes, so a server that takes them loses nothing.
func (d *DB) checkConditions(ctx context.Context) error {
	probes := []struct{ header, etag string }{{"If-None-Match", ""}, {"If-Match", wrongETag}}

	for _, probe := range probes {
		err := d.bucket.Decide(ctx, format.DeclarationName, probe.etag, []byte(format.Declaration))
		if err == nil {
			return fmt.Errorf("%w: the server ignores the header %s of a write", ErrUnsafe, probe.header)
		}
		if bucket.Status(err) != http.StatusPreconditionFailed {
			return fmt.Errorf("a write with the header %s: %w", probe.header, err)
		}
	}
	return nil
}
