package bucket

import (
	"context"
	"errors"
	"iter"
	"strings"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/goferry/goferry/outbox"
)

const recordsFolder = "records/"

// rowTable is the [outbox.Table] that the interface suggests: an object for each record, and one for each row.
// It does not escape keys and IDs, because those of the scenes need no escaping.
type rowTable struct {
	objects Objects
	scanner Objects // For PendingKeys, whose GETs do not count as those of inputs.
}

type record struct {
	Pending bool
	Body    []byte
}

func rowName(key, id string) string { return "rows/" + key + "/" + id }

func (t rowTable) Get(ctx context.Context, key string) ([]byte, string, error) {
	var stored record
	etag, err := t.objects.Get(ctx, recordsFolder+key, &stored)
	return stored.Body, etag, err
}

func (t rowTable) Swap(ctx context.Context, key, token string, body []byte, pending bool) (string, error) {
	return t.objects.Put(ctx, recordsFolder+key, token, record{pending, body})
}

func (t rowTable) Insert(ctx context.Context, key string, entries []outbox.Entry[line]) []error {
	return atOnce(entries, func(entry outbox.Entry[line]) error {
		_, err := t.objects.Put(ctx, rowName(key, entry.ID), "", entry.Row)
		if codeOf(err) == "PreconditionFailed" { // After any other conflict, the row may be absent.
			return nil
		}
		return err
	})
}

func (t rowTable) Find(ctx context.Context, key string, ids []string) (map[string]line, error) {
	var mu sync.Mutex
	found := map[string]line{}

	errs := atOnce(ids, func(id string) error {
		var row line
		etag, err := t.objects.Get(ctx, rowName(key, id), &row)
		if err != nil || etag == "" {
			return err
		}

		mu.Lock()
		defer mu.Unlock()
		found[id] = row
		return nil
	})
	return found, errors.Join(errs...)
}

// PendingKeys has to read every record, because a listing does not show which are pending.
func (t rowTable) PendingKeys(ctx context.Context) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		request := &sdk.ListObjectsV2Input{Bucket: aws.String(Name), Prefix: aws.String(recordsFolder)}
		pages := sdk.NewListObjectsV2Paginator(t.scanner.Client, request)

		for pages.HasMorePages() {
			page, err := pages.NextPage(ctx)
			if err != nil {
				yield("", err)
				return
			}

			for _, object := range page.Contents {
				var stored record
				_, err := t.scanner.Get(ctx, *object.Key, &stored)
				if err == nil && !stored.Pending {
					continue
				}
				if !yield(strings.TrimPrefix(*object.Key, recordsFolder), err) {
					return
				}
			}
		}
	}
}

// atOnce calls do for all items concurrently, and returns their errors in order.
func atOnce[T any](items []T, do func(T) error) []error {
	errs := make([]error, len(items))

	var running sync.WaitGroup
	for i, item := range items {
		running.Go(func() { errs[i] = do(item) })
	}
	running.Wait()
	return errs
}
