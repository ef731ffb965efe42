package bucket

import (
	"context"
	"errors"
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

// ErrSuspended says that a version with the ID null has stayed. A concurrent write could take that ID, and would be
// destroyed in its place.
var ErrSuspended = errors.New(`a version "null" can be erased only while versioning is enabled`)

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
			if err := Each(versions, func(v version) error { return b.deleteVersion(ctx, v) }); err != nil {
				return err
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

func (b *Bucket) deleteVersion(ctx context.Context, v version) error {
	if v.id == "" { // The request would delete the current object.
		return Refused(errCutListing)
	}

	if v.id == unversioned {
		status, err := b.versioning(ctx)
		if err != nil {
			return err
		}
		if status != types.BucketVersioningStatusEnabled {
			return Refused(ErrSuspended)
		}
	}

	err := b.sendDelete(ctx, sdk.DeleteObjectInput{Key: &v.key, VersionId: &v.id})
	if isAbsent(err) || codeOf(err) == "NoSuchVersion" {
		return nil
	}
	return err
}
