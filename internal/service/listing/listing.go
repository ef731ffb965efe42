// Package listing lists the keys of a service. It serves both goferry.Service and ferryctl, and decodes
// no user type.
package listing

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/store/bundled"
	"github.com/goferry/goferry/schedule"
)

// maxConcurrentReads is how many keys are read concurrently, so that the store can group the reads.
const maxConcurrentReads = 128

// Service is the data of a service.
type Service struct {
	Engine durable.LogEngine
	// Store reads the logs of Engine.
	Store envelope.Store
	Retry schedule.Schedule
}

// Of returns the service that is stored in engine.
func Of(engine durable.LogEngine, retry schedule.Schedule) Service {
	return Service{engine, durable.NewLogWith(engine, envelope.Codecs()), retry}
}

// All yields the keys that are not deleted, in no particular order. It stops after an error.
func (s Service) All(ctx context.Context) iter.Seq2[string, error] {
	return s.withoutDeleted(ctx, s.keysFrom(ctx, ""), func() int { return maxConcurrentReads })
}

// Page returns up to limit keys that are not deleted, have prefix, and follow after unless that is empty.
// It fails with [backends.ErrInvalid] if an argument is malformed.
func (s Service) Page(ctx context.Context, prefix, after string, limit int) ([]string, error) {
	if err := checkPageArgs(prefix, after, limit); err != nil {
		return nil, err
	}

	return s.page(ctx, s.matching(ctx, prefix, after), limit)
}

// PageAfter is like [Service.Page], but continues after last, which may be any key that a page has returned. The keys of a
// pipeline's logs may be empty, and on some stores they may have any bytes, so Page cannot continue after all of them.
func (s Service) PageAfter(ctx context.Context, prefix, last string, limit int) ([]string, error) {
	if err := checkPageArgs(prefix, "", limit); err != nil {
		return nil, err
	}

	if !strings.HasPrefix(last, prefix) {
		return nil, errOtherPrefix
	}

	keys := s.matching(ctx, prefix, last)
	if last == "" {
		keys = afterEmptyKey(keys)
	}

	return s.page(ctx, keys, limit)
}

// afterEmptyKey yields the keys that follow the empty one. No engine can seek to that key, and not all list it first.
func afterEmptyKey(keys iter.Seq2[string, error]) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		passed := false

		for key, err := range keys {
			if !passed && err == nil {
				passed = key == ""
				continue
			}

			if !yield(key, err) || err != nil {
				return
			}
		}

		if !passed {
			yield("", fmt.Errorf("%w: the last key is empty, and has no log: start again from the first page", backends.ErrInvalid))
		}
	}
}

// page collects the keys that are not deleted, up to limit. It reads no more logs ahead than the page still lacks.
func (s Service) page(ctx context.Context, keys iter.Seq2[string, error], limit int) ([]string, error) {
	page := []string{}
	missing := func() int { return min(limit-len(page), maxConcurrentReads) }

	for key, err := range s.withoutDeleted(ctx, keys, missing) {
		if err != nil {
			return nil, err
		}

		page = append(page, key)
		if len(page) == limit {
			break
		}
	}

	return page, nil
}

var errOtherPrefix = fmt.Errorf("%w: the last key does not have the prefix", backends.ErrInvalid)

func checkPageArgs(prefix, after string, limit int) error {
	switch {
	case limit < 1:
		return fmt.Errorf("%w: the limit %d is not positive", backends.ErrInvalid, limit)
	case !utf8.ValidString(prefix) || !utf8.ValidString(after) || strings.Contains(prefix+after, "\x00"):
		return fmt.Errorf("%w: the prefix or the last key contains NUL or invalid UTF-8", backends.ErrInvalid)
	case after != "" && !strings.HasPrefix(after, prefix):
		return errOtherPrefix
	}

	return nil
}

// matching yields the keys that have prefix and follow after, including the deleted ones.
func (s Service) matching(ctx context.Context, prefix, after string) iter.Seq2[string, error] {
	seeker, ok := durable.As[bundled.Seeker](s.Engine)
	if !ok {
		return s.matchingBySort(ctx, prefix, after)
	}

	return func(yield func(string, error) bool) {
		for key, err := range s.keysFrom(ctx, seeker.SeekLogs(prefix, after)) {
			beyond := err == nil && !strings.HasPrefix(key, prefix)
			if beyond || !yield(key, err) {
				return
			}
		}
	}
}

// matchingBySort implements [Service.matching] for an engine whose order is unknown. It lists every key, and sorts
// those that match.
func (s Service) matchingBySort(ctx context.Context, prefix, after string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		var keys []string

		for key, err := range s.keysFrom(ctx, "") {
			if err != nil {
				yield("", err)
				return
			}

			if strings.HasPrefix(key, prefix) && key > after {
				keys = append(keys, key)
			}
		}

		slices.Sort(keys)

		for _, key := range slices.Compact(keys) {
			if !yield(key, nil) {
				return
			}
		}
	}
}

// keysFrom yields the keys of the logs, beginning at a cursor of the engine. The empty cursor is the start.
func (s Service) keysFrom(ctx context.Context, cursor string) iter.Seq2[string, error] {
	return durable.NewLogWith(resumedEngine{s.Engine, cursor}, envelope.Codecs()).Keys(ctx)
}

// resumedEngine is an engine whose listing of logs begins at a cursor.
type resumedEngine struct {
	durable.LogEngine
	cursor string
}

func (r resumedEngine) ListLogs(ctx context.Context, from string) (keys []string, next string, err error) {
	if from == "" {
		from = r.cursor
	}

	return r.LogEngine.ListLogs(ctx, from)
}

// withoutDeleted filters the deleted keys out of keys. Only a key's log shows that it is deleted, so the logs are
// read in batches. batchSize returns the size of the next batch.
func (s Service) withoutDeleted(ctx context.Context, keys iter.Seq2[string, error], batchSize func() int) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		var unread []string

		for key, err := range keys {
			if err != nil {
				yield("", err)
				return
			}

			unread = append(unread, key)
			if len(unread) < batchSize() {
				continue
			}

			if !s.yieldUndeleted(ctx, unread, yield) {
				return
			}

			unread = unread[:0]
		}

		s.yieldUndeleted(ctx, unread, yield)
	}
}

// yieldUndeleted reads the logs of keys concurrently, and yields in order the keys that are not deleted. It reports
// whether the listing should continue.
func (s Service) yieldUndeleted(ctx context.Context, keys []string, yield func(string, error) bool) bool {
	deleted := make([]bool, len(keys))
	errs := make([]error, len(keys))

	var reads sync.WaitGroup
	for i, key := range keys {
		reads.Go(func() { deleted[i], errs[i] = s.isDeleted(ctx, key) })
	}
	reads.Wait()

	for i, key := range keys {
		if errs[i] != nil {
			yield("", errs[i])
			return false
		}

		if !deleted[i] && !yield(key, nil) {
			return false
		}
	}

	return true
}

func (s Service) isDeleted(ctx context.Context, key string) (bool, error) {
	// A view that lists keys may hold a connection, so it must keep its lane's slot during backoff.
	log, err := schedule.RetryFailures[*backends.Error](schedule.Holding(ctx), s.Retry, func(ctx context.Context) (envelope.Log, error) {
		return s.Store.Read(ctx, key)
	})
	if errors.Is(err, backends.ErrUndecodable) { // Such a key exists.
		return false, nil
	}

	return log.State.Deleted, err
}
