package ctl

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/store/bundled"
)

// recordKeys is the [keySource] of a kind's records.
type recordKeys struct{ engine durable.Engine }

func (r recordKeys) has(ctx context.Context, key string) (bool, error) {
	record, err := readAnyRecord(ctx, r.engine, key)
	if isStray(r.engine, err) {
		return true, nil
	}
	return record.Fence != 0, err
}

func (r recordKeys) page(ctx context.Context, q keyQuery) ([]string, error) {
	switch {
	case !utf8.ValidString(q.prefix) || strings.Contains(q.prefix, "\x00"):
		return nil, fmt.Errorf("%w: the prefix contains NUL or invalid UTF-8", backends.ErrInvalid)
	case q.continues && !strings.HasPrefix(q.last, q.prefix):
		return nil, fmt.Errorf("%w: the last key does not have the prefix", backends.ErrInvalid)
	}

	if seeker, ok := durable.As[bundled.Seeker](r.engine); ok {
		return r.pageBySeek(ctx, seeker, q)
	}
	return r.pageBySort(ctx, q)
}

// pageBySeek reads only the keys of the page. The stores that ferryctl opens list records and logs with the same cursors,
// except that on MongoDB a key's record follows its log, so that the last key comes again.
func (r recordKeys) pageBySeek(ctx context.Context, seeker bundled.Seeker, q keyQuery) ([]string, error) {
	page := []string{}
	beforeLast := q.continues && q.last == "" // No engine can seek to the empty key, and not all list it first.

	for key, err := range r.from(ctx, seeker.SeekLogs(q.prefix, q.last)) {
		switch {
		case err != nil:
			return nil, err
		case len(page) == q.limit || !strings.HasPrefix(key, q.prefix):
			return page, nil
		case q.continues && key == q.last:
			beforeLast = false
		case !beforeLast:
			page = append(page, key)
		}
	}

	if beforeLast {
		return nil, fmt.Errorf("%w: the last key is empty, and has no record: start again from the first page", backends.ErrInvalid)
	}
	return page, nil
}

// pageBySort reads all keys, because the engine's order is unknown.
func (r recordKeys) pageBySort(ctx context.Context, q keyQuery) ([]string, error) {
	matching := []string{}
	for key, err := range r.from(ctx, "") {
		if err != nil {
			return nil, err
		}
		if strings.HasPrefix(key, q.prefix) && (!q.continues || key > q.last) {
			matching = append(matching, key)
		}
	}

	slices.Sort(matching)
	return matching[:min(len(matching), q.limit)], nil
}

// from yields the keys from a cursor of the engine on. The empty cursor is the start.
func (r recordKeys) from(ctx context.Context, cursor string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		for {
			keys, next, err := r.engine.List(ctx, durable.AllKeys, cursor)
			if err != nil {
				yield("", err)
				return
			}

			for _, key := range keys {
				if !yield(key, nil) {
					return
				}
			}

			if next == "" {
				return
			}
			cursor = next
		}
	}
}
