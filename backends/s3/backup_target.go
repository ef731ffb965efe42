package s3

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	sdk "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/goferry/goferry/backends/s3/internal/bucket"
)

// BackupTarget returns a save for one call of [DB.Backup], which writes under prefix in the named bucket until ctx ends. That
// may be the store's own bucket, or one on another server. The prefix has the form of [Config.Prefix].
//
// It fails if the prefix has objects, or lies within that of the store. Unlike [Open], it accepts a lifecycle rule that
// deletes the objects. It claims the prefix with an object named "backup", so of two calls at once, one fails. save retries
// as the store does, and never replaces an object.
func (d *DB) BackupTarget(
	ctx context.Context, client *sdk.Client, bucketName, prefix string,
) (save func(name string, content []byte) error, err error) {
	target, err := newDB(client, bucketName, Config{Prefix: prefix, Timeout: d.bucket.Timeout})
	if err == nil {
		err = d.checkTarget(ctx, target.bucket)
	}
	if err == nil {
		err = claim(ctx, target.bucket)
	}
	if err != nil {
		return nil, fmt.Errorf("s3: BackupTarget: %w", err)
	}

	return func(name string, content []byte) error {
		if err := createExactly(ctx, target.bucket, name, content); err != nil {
			return fmt.Errorf("writing %q to the backup: %w", name, explainDenial(err, "s3:PutObject and s3:GetObject"))
		}
		return nil
	}, nil
}

// checkTarget compares only the names of the buckets, because one server can have many addresses. If the target is the
// store's own prefix or lies around it, its listing shows that.
func (d *DB) checkTarget(ctx context.Context, target *bucket.Bucket) error {
	isWithin := target.Prefix != d.bucket.Prefix && strings.HasPrefix(target.Prefix, d.bucket.Prefix)
	if isWithin && target.Name == d.bucket.Name {
		return fmt.Errorf("the prefix %q lies within that of the store: choose one beside it", target.Prefix)
	}

	err := target.Walk(ctx, "", func(page []bucket.Listed) error {
		// A console shows an empty folder by an object with the name of the prefix.
		if slices.ContainsFunc(page, func(object bucket.Listed) bool { return object.Name != "" }) {
			return fmt.Errorf("the prefix %q is not empty: choose a new one for each backup", target.Prefix)
		}
		return nil
	})
	return explainDenial(err, "s3:ListBucket")
}

// claimName is an object with a random content. It stays, or a backup that has found the prefix empty could still claim it
// after another has finished. A store ignores it.
const claimName = "backup"

func claim(ctx context.Context, target *bucket.Bucket) error {
	err := createExactly(ctx, target, claimName, []byte(rand.Text()))
	if errors.Is(err, errTaken) {
		return fmt.Errorf("another backup has taken the prefix %q: choose a new one for each backup", target.Prefix)
	}
	return explainDenial(err, "s3:PutObject and s3:GetObject")
}

var errTaken = errors.New("it exists with other content: another program is writing there, or the server ignores the case of names")

// createExactly succeeds only if the object then has content. After a lost reply, the object that exists is its own.
func createExactly(ctx context.Context, target *bucket.Bucket, name string, content []byte) error {
	err := target.Decide(ctx, name, "", content)
	if bucket.Status(err) != http.StatusPreconditionFailed {
		return err
	}

	object, err := target.Get(ctx, name, "", func(stored []byte) error {
		if !bytes.Equal(stored, content) {
			return errTaken
		}
		return nil
	})
	if errors.Is(err, errTaken) || err == nil && object.ETag == "" {
		return errTaken
	}
	return err
}
