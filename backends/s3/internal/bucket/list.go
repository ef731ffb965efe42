package bucket

import (
	"context"
	"errors"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
)

// Listed is an object in a listing.
type Listed struct {
	Name string // without the listed folder
	Size int64
}

var errCutListing = errors.New("the listing is cut off")

// List returns one page of the objects in a folder and below it. from is "" for the first page, and next is "" after the last.
func (b *Bucket) List(ctx context.Context, folder, from string) (found []Listed, next string, err error) {
	page, next, err := b.listPage(ctx, sdk.ListObjectsV2Input{Prefix: b.key(folder)}, from)
	if err != nil {
		return nil, "", err
	}

	for _, object := range page.Contents {
		name := strings.TrimPrefix(aws.ToString(object.Key), b.Prefix+folder)
		found = append(found, Listed{Name: name, Size: aws.ToInt64(object.Size)})
	}
	return found, next, nil
}

// Walk calls visit with each page of [Bucket.List], until that fails.
func (b *Bucket) Walk(ctx context.Context, folder string, visit func([]Listed) error) error {
	return EachPage(func(from string) (string, error) {
		found, next, err := b.List(ctx, folder, from)
		if err != nil {
			return "", err
		}
		return next, visit(found)
	})
}

// IsEmpty reports whether no object is in a folder or below it. A page can be empty and yet have a successor, as when it
// covers only deleted objects of a versioned bucket.
func (b *Bucket) IsEmpty(ctx context.Context, folder string) (bool, error) {
	for from := ""; ; {
		found, next, err := b.List(ctx, folder, from)
		if err != nil || len(found) > 0 {
			return false, err
		}
		if next == "" {
			return true, nil
		}
		from = next
	}
}

// Folders returns the names of the folders in folder.
func (b *Bucket) Folders(ctx context.Context, folder string) (names []string, err error) {
	err = EachPage(func(from string) (string, error) {
		page, next, err := b.listPage(ctx, sdk.ListObjectsV2Input{Prefix: b.key(folder), Delimiter: aws.String("/")}, from)
		if err != nil {
			return "", err
		}

		for _, common := range page.CommonPrefixes {
			name := strings.TrimPrefix(aws.ToString(common.Prefix), b.Prefix+folder)
			names = append(names, strings.TrimSuffix(name, "/"))
		}
		return next, nil
	})
	return names, err
}

// EachPage calls visit with "", and then with each cursor that it returns, until that is "" or visit fails.
func EachPage(visit func(from string) (next string, err error)) error {
	for from := ""; ; {
		next, err := visit(from)
		if err != nil || next == "" {
			return err
		}
		from = next
	}
}

func (b *Bucket) listPage(
	ctx context.Context, request sdk.ListObjectsV2Input, from string,
) (page *sdk.ListObjectsV2Output, next string, err error) {
	request.Bucket = &b.Name
	if from != "" {
		request.ContinuationToken = &from
	}

	page, err = send(ctx, b, func(ctx context.Context) (*sdk.ListObjectsV2Output, error) {
		page, err := b.Client.ListObjectsV2(ctx, &request, ownRetries)
		if err != nil {
			return nil, err
		}

		// The SDK decodes an empty reply as a listing of nothing.
		if page.IsTruncated == nil || *page.IsTruncated && aws.ToString(page.NextContinuationToken) == "" {
			return nil, errCutListing
		}
		return page, nil
	})
	if err != nil {
		return nil, "", Refused(err)
	}

	if *page.IsTruncated {
		next = *page.NextContinuationToken
	}
	return page, next, nil
}
