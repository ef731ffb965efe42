// Package grid reads and writes one spreadsheet. It reads ranges as typed values, sends atomic
// batches, and says of each response only what it proves.
package grid

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"time"

	"google.golang.org/api/googleapi"
	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/schedule"
)

// Client reads and writes one spreadsheet. Any number of goroutines may use it.
type Client struct {
	service *sheetsv4.Service
	id      string
	account string
	heights heights

	reads, writes quota
	prepaid       atomic.Bool // see Prepay
	health        health
	latency       atomic.Int64 // see Latency
}

// NewClient returns the client of the spreadsheet with that id.
func NewClient(service *sheetsv4.Service, id string) *Client {
	return &Client{service: service, id: id}
}

// ID returns the id of the spreadsheet.
func (c *Client) ID() string { return c.id }

// Latency returns a moving average of the duration of successful reads and batches.
func (c *Client) Latency() time.Duration { return time.Duration(c.latency.Load()) }

// observe adds a successful request to the average. Concurrent calls may drop a sample.
func (c *Client) observe(start time.Time) {
	c.health.noteSuccess()
	took := time.Since(start)
	c.latency.Store(int64((3*cmp.Or(c.Latency(), took) + took) / 4))
}

const (
	propertyFields = "spreadsheetId,sheets(properties(sheetId,title,hidden,gridProperties(rowCount,columnCount))"
	dataFields     = propertyFields + ",data(startRow,startColumn,rowData(values(effectiveValue))))"
	tabFields      = propertyFields + ",protectedRanges(protectedRangeId,editors,range,requestingUserCanEdit,warningOnly))"
	batchFields    = "spreadsheetId,replies,updatedSpreadsheet(" + dataFields + ")"
)

const (
	// longest is how long a request may take before its connection is suspected to hang.
	longest = time.Minute
	// longestRead is how long the service works on a request before it gives up.
	longestRead = 180 * time.Second
)

// Backoff returns the delays between the tries of a request that was throttled or lost. They soon
// stay the same, so that who has waited longest for the quota tries as often as who has just come.
// They have no end: the context says how long it is worth trying.
func Backoff() schedule.Schedule {
	return schedule.Exponential(500 * time.Millisecond).Capped(4 * time.Second).Jittered()
}

// Read returns a view of the given A1 ranges. It repeats requests that were throttled or whose
// responses were lost until ctx ends. Its error is a [*Failure], or wraps one.
func (c *Client) Read(ctx context.Context, ranges ...string) (*View, error) {
	return c.ReadIn(ctx, Values, ranges...)
}

// ReadBulk is [Client.Read] for a response of many megabytes. Its duration says nothing about other
// requests, so it does not count for [Client.Latency].
func (c *Client) ReadBulk(ctx context.Context, ranges ...string) (*View, error) {
	return c.ReadPage(ctx, Values, ranges...)
}

// Tabs returns every sheet without its cells. It repeats requests as [Client.Read] does.
func (c *Client) Tabs(ctx context.Context) (*View, error) {
	got, err := c.read(ctx, tabFields, nil, c.observe)
	if err != nil {
		return nil, err
	}
	return c.heights.note(viewOf(got)), nil
}

// read calls observe when a request has succeeded.
func (c *Client) read(ctx context.Context, fields googleapi.Field, ranges []string, observe func(start time.Time)) (*sheetsv4.Spreadsheet, error) {
	return retryRead(ctx, c, func(ctx context.Context) (*sheetsv4.Spreadsheet, error) {
		call := c.service.Spreadsheets.Get(c.id).Context(ctx).Fields(fields)
		if len(ranges) > 0 {
			call = call.Ranges(ranges...)
		}
		start := time.Now()
		got, err := watched(&c.health, call.Do)
		if err != nil {
			return nil, c.failure(ctx, err)
		}
		if got.SpreadsheetId != c.id {
			return nil, &Failure{Kind: Unclear}
		}
		observe(start)
		return got, nil
	})
}

// retryRead repeats a read. A slow one cannot be told from one that hangs, so it is not cancelled after
// a minute: a second one runs beside it, and the first result counts.
func retryRead[T any](ctx context.Context, c *Client, op func(context.Context) (T, error)) (T, error) {
	return retryWithin(ctx, c, longestRead, func(ctx context.Context) (got T, err error) {
		ctx, cancel := context.WithCancel(ctx)
		second := make(chan T, 1)
		hedge := time.AfterFunc(longest, func() {
			defer close(second)
			defer failure.Recover(new(error)) // In the user's HTTP client. The first read decides then.
			if got, err := retryWithin(ctx, c, longest, op); err == nil {
				second <- got
				cancel()
			}
		})
		defer func() {
			if cancel(); !hedge.Stop() {
				if other, ok := <-second; ok {
					got, err = other, nil
				}
			}
		}()
		return op(ctx)
	})
}

func retryWithin[T any](ctx context.Context, c *Client, limit time.Duration, op func(context.Context) (T, error)) (T, error) {
	passing := schedule.WhileFailure(Backoff(), func(f *Failure) bool { return f.Kind == Unclear || f.Kind == Throttled })
	return retry(ctx, c, passing, func(ctx context.Context) (none T, _ error) {
		if err := c.reads.await(ctx); err != nil {
			return none, c.explainWait(err)
		}
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		return op(ctx)
	})
}

// retry is [schedule.Retry] for a request. Its error is or wraps a [*Failure] even if ctx has ended before the first
// attempt, as that of a caller has who gets its turn at the deadline.
func retry[T any](ctx context.Context, c *Client, s schedule.Schedule, op func(context.Context) (T, error)) (T, error) {
	got, err := schedule.Retry(ctx, s, op)
	if _, attempted := errors.AsType[*Failure](err); err != nil && !attempted {
		return got, c.Interrupted(err)
	}
	return got, err
}

// Batch sends an atomic batch, once. If the error is nil it was applied, and the view shows the
// ranges as the batch left them. Otherwise the error is a [*Failure].
//
// Batch uses the quota but does not wait for it, because a batch must follow its read closely. Wait
// in [Client.Prepay] before that read.
func (c *Client) Batch(ctx context.Context, requests []*sheetsv4.Request, ranges ...string) (*View, error) {
	c.chargeWrite(ctx)
	return c.batch(ctx, requests, ranges)
}

// Repeat is [Client.Batch] for requests that may be applied late or twice. It waits for the quota,
// and retries. It gives up after three unclear failures, because a bad request may get a 500.
func (c *Client) Repeat(ctx context.Context, requests []*sheetsv4.Request, ranges ...string) (*View, error) {
	unclear := 0
	transient := schedule.WhileFailure(Backoff(), func(f *Failure) bool {
		if f.Kind == Unclear {
			unclear++
		}
		return f.Kind == Throttled || f.Kind == Unclear && unclear < 3
	})
	return retry(ctx, c, transient, func(ctx context.Context) (*View, error) {
		if err := c.writes.await(ctx); err != nil {
			return nil, c.explainWait(err)
		}
		return c.batch(ctx, requests, ranges)
	})
}

func (c *Client) batch(ctx context.Context, requests []*sheetsv4.Request, ranges []string) (*View, error) {
	ctx, cancel := context.WithTimeout(ctx, longest)
	defer cancel()
	body := &sheetsv4.BatchUpdateSpreadsheetRequest{Requests: requests}
	if len(ranges) > 0 {
		body.IncludeSpreadsheetInResponse = true
		body.ResponseIncludeGridData = true
		body.ResponseRanges = ranges
	}
	start := time.Now()
	got, err := watched(&c.health, c.service.Spreadsheets.BatchUpdate(c.id, body).Context(ctx).Fields(batchFields).Do)
	switch {
	case err != nil:
		return nil, c.failure(ctx, err, requests...)
	case got.SpreadsheetId != c.id || len(got.Replies) != len(requests):
		return nil, &Failure{Kind: Unclear, Status: got.HTTPStatusCode} // Such as the page of a proxy.
	}
	c.observe(start)
	if got.UpdatedSpreadsheet == nil {
		return &View{ID: c.id, Tabs: map[string]*Tab{}}, nil
	}
	return c.heights.note(viewOf(got.UpdatedSpreadsheet)), nil
}

// Mark is an entry of developer metadata.
type Mark struct {
	ID         int64
	Key, Value string
	SheetID    int64
	OnSheet    bool
}

// Mark returns the entry of developer metadata with that id, and false if none is visible.
func (c *Client) Mark(ctx context.Context, id int64) (Mark, bool, error) {
	got, err := retryRead(ctx, c, func(ctx context.Context) (*sheetsv4.DeveloperMetadata, error) {
		m, err := watched(&c.health, c.service.Spreadsheets.DeveloperMetadata.Get(c.id, id).Context(ctx).Do)
		if err != nil {
			return nil, c.failure(ctx, err)
		}
		return m, nil
	})
	if f, ok := errors.AsType[*Failure](err); ok && (f.Kind == Refused || f.Status == http.StatusNotFound) {
		return Mark{}, false, nil
	}
	if err != nil {
		return Mark{}, false, err
	}
	return markOf(got), true, nil
}

// Marks returns every entry of developer metadata that is visible.
func (c *Client) Marks(ctx context.Context) ([]Mark, error) {
	everything := &sheetsv4.SearchDeveloperMetadataRequest{DataFilters: []*sheetsv4.DataFilter{{
		DeveloperMetadataLookup: &sheetsv4.DeveloperMetadataLookup{Visibility: "DOCUMENT"},
	}}}
	return retryRead(ctx, c, func(ctx context.Context) ([]Mark, error) {
		got, err := watched(&c.health, c.service.Spreadsheets.DeveloperMetadata.Search(c.id, everything).Context(ctx).Do)
		if err != nil {
			return nil, c.failure(ctx, err)
		}
		var marks []Mark
		for _, m := range got.MatchedDeveloperMetadata {
			if m.DeveloperMetadata != nil {
				marks = append(marks, markOf(m.DeveloperMetadata))
			}
		}
		return marks, nil
	})
}

func markOf(m *sheetsv4.DeveloperMetadata) Mark {
	mark := Mark{ID: m.MetadataId, Key: m.MetadataKey, Value: m.MetadataValue}
	if m.Location != nil && m.Location.LocationType == "SHEET" {
		mark.SheetID, mark.OnSheet = m.Location.SheetId, true
	}
	return mark
}
