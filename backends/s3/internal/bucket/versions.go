package bucket

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

// version is an entry in the history of an object.
type version struct{ key, id string }

// unversioned is the ID of what is written while versioning is suspended. The next such write takes the same ID.
const unversioned = "null"

// versionsPerRequest is a tenth of what S3 takes, so that a slower server stays within the timeout.
const versionsPerRequest = 100

// ErrKept says that a version has stayed, for example because the role may not delete it.
var ErrKept = errors.New("the server keeps a version")

// IsVersioned reports whether the bucket keeps older versions, or has done so. If the server refuses to say, it asks whether
// the object witness has a version.
func (b *Bucket) IsVersioned(ctx context.Context, witness string) (bool, error) {
	status, err := b.versioning(ctx)
	if err == nil || isTransient(err) {
		return status != "", err
	}

	object, err := b.Get(ctx, witness, "", func([]byte) error { return nil })
	return object.HasVersionID, err
}

func (b *Bucket) versioning(ctx context.Context) (types.BucketVersioningStatus, error) {
	reply, err := send(ctx, b, func(ctx context.Context) (*sdk.GetBucketVersioningOutput, error) {
		return b.Client.GetBucketVersioning(ctx, &sdk.GetBucketVersioningInput{Bucket: &b.Name}, ownRetries)
	})
	if err != nil {
		return "", Refused(err)
	}
	return reply.Status, nil
}

// EraseHistory removes the older versions of an object or, if name ends in a slash, of all objects in that folder. It
// also removes the traces of deleted ones. It never changes what a read returns, so it is safe beside writers.
func (b *Bucket) EraseHistory(ctx context.Context, name string) error {
	isWanted := func(key string) bool { return strings.HasSuffix(name, "/") || key == b.Prefix+name }
	request := sdk.ListObjectVersionsInput{Bucket: &b.Name, Prefix: b.key(name)}

	for {
		page, err := b.listVersions(ctx, request)
		if Status(err) == http.StatusNotImplemented { // R2 numbers its writes, but keeps no history.
			return nil
		}
		if err != nil {
			return err
		}

		older, traces := erasableIn(page)
		isUnwanted := func(v version) bool { return !isWanted(v.key) }
		older, traces = slices.DeleteFunc(older, isUnwanted), slices.DeleteFunc(traces, isUnwanted)

		// Without its delete marker, an object that still has an older version would exist again.
		for _, versions := range [][]version{older, traces} {
			for some := range slices.Chunk(versions, versionsPerRequest) {
				if err := b.deleteVersions(ctx, some); err != nil {
					return err
				}
			}
		}

		if !*page.IsTruncated || !isWanted(aws.ToString(page.NextKeyMarker)) {
			return nil
		}
		if len(older)+len(traces) == 0 { // Otherwise the page's cursor may name a version that is gone.
			request.KeyMarker, request.VersionIdMarker = page.NextKeyMarker, page.NextVersionIdMarker
		}
	}
}

// erasableIn returns the versions of page that are not current, and the current delete markers that hide only those.
func erasableIn(page *sdk.ListObjectVersionsOutput) (older, traces []version) {
	isOlder := func(isLatest *bool) bool { return isLatest != nil && !*isLatest }

	for _, object := range page.Versions {
		if isOlder(object.IsLatest) {
			older = append(older, version{aws.ToString(object.Key), aws.ToString(object.VersionId)})
		}
	}

	for _, marker := range page.DeleteMarkers {
		v := version{aws.ToString(marker.Key), aws.ToString(marker.VersionId)}
		continues := *page.IsTruncated && v.key == aws.ToString(page.NextKeyMarker)

		switch {
		case isOlder(marker.IsLatest):
			older = append(older, v)
		case !continues && v.id != unversioned:
			traces = append(traces, v)
		}
	}
	return older, traces
}

func (b *Bucket) listVersions(ctx context.Context, request sdk.ListObjectVersionsInput) (*sdk.ListObjectVersionsOutput, error) {
	page, err := send(ctx, b, func(ctx context.Context) (*sdk.ListObjectVersionsOutput, error) {
		page, err := b.Client.ListObjectVersions(ctx, &request, ownRetries)
		if err == nil && page.IsTruncated == nil {
			return nil, errCutListing
		}
		return page, err
	})
	return page, Refused(err)
}

// deleteVersions sends one request. Concurrent ones for the versions of one object can wait for each other's locks.
func (b *Bucket) deleteVersions(ctx context.Context, versions []version) error {
	request := sdk.DeleteObjectsInput{Bucket: &b.Name, Delete: new(types.Delete)}
	for _, v := range versions {
		if err := b.checkErasable(ctx, v); err != nil {
			return err
		}
		request.Delete.Objects = append(request.Delete.Objects, types.ObjectIdentifier{Key: &v.key, VersionId: &v.id})
	}

	reply, err := send(ctx, b, func(ctx context.Context) (*sdk.DeleteObjectsOutput, error) {
		reply, err := b.Client.DeleteObjects(ctx, &request, ownRetries)
		if err == nil && len(reply.Deleted)+len(reply.Errors) < len(versions) {
			return nil, errCutListing
		}
		return reply, err
	})
	if err != nil {
		return Refused(err)
	}

	for _, failed := range reply.Errors {
		code := aws.ToString(failed.Code)
		if code != "NoSuchKey" && code != "NoSuchVersion" {
			return Refused(fmt.Errorf("%w of %q: %.64q", ErrKept, aws.ToString(failed.Key), code))
		}
	}
	return nil
}

// checkErasable fails for a version whose deletion could destroy the current object.
func (b *Bucket) checkErasable(ctx context.Context, v version) error {
	if v.id == "" {
		return Refused(errCutListing)
	}
	if v.id != unversioned {
		return nil
	}

	// Unless versioning is enabled, a concurrent write can take this ID.
	status, err := b.versioning(ctx)
	if err == nil && status != types.BucketVersioningStatusEnabled {
		return Refused(fmt.Errorf("%w of %q, which can be erased only while versioning is enabled", ErrKept, v.key))
	}
	return err
}
